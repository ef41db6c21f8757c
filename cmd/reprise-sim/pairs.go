package main

import (
	"sync"
	"sync/atomic"
)

// inPairs calls do(0) to do(n-1) on two goroutines. The checker uses it, as a histories.Each, to
// check one partition per call. More goroutines would be faster on large machines, but each call
// needs a lot of memory.
func inPairs(n int, do func(i int)) {
	var next atomic.Int64
	var workers sync.WaitGroup
	for range 2 {
		workers.Go(func() {
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				do(i)
			}
		})
	}
	workers.Wait()
}
