package main

import (
	"os"
	"runtime"
	"runtime/debug"
)

// A run makes much garbage and keeps little, so a worker collects rarely.
const (
	workerGC     = 200 // GOGC
	ballastBytes = 32 << 20
	// heapBytes is more than the heap of nearly all runs.
	heapBytes = 256 << 20
)

// tuneRuntime sets Go's runtime up for a worker, unless the environment has settings for it. The
// caller must keep the ballast alive. Go has no setting for a minimum heap size. A ballast that is
// never touched has that effect, and takes no memory itself.
func tuneRuntime() (ballast []byte) {
	if os.Getenv("GOMAXPROCS") == "" {
		// A run is one goroutine. Its collector would only take cores from the other workers.
		runtime.GOMAXPROCS(1)
	}
	if os.Getenv("GOGC") != "" {
		return nil
	}
	debug.SetGCPercent(workerGC)
	ballast = make([]byte, ballastBytes)
	// The advice stays with the addresses. The collection frees them, and the heap then grows there.
	adviseHugePages(make([]byte, heapBytes))
	runtime.GC()
	return ballast
}
