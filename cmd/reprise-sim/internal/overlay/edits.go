package overlay

const (
	// release is the release of Go whose runtime the edits fit.
	release = "go1.27"
	// newestTested is the toolchain that a refusal advises.
	newestTested = release + ".5"
)

// table has the edits of each file, by its path below GOROOT/src.
type table map[string][]edit

// edits connects the standard library to the files in _std.
var edits = table{
	"runtime/runtime2.go": {addField("g", "seeded seededG")},
	"runtime/synctest.go": {
		addField("synctestBubble", "seeded *seededRun"),
		replace("synctestRun", "gp.bubble = bubble", "$0; seededBegin(gp)"),
	},
	"runtime/proc.go": {
		replace("newproc1", "= callergp.bubble", "$0; newg.seeded.needsTurn = !parked && seededRunOf(newg) != nil"),
		prepend("runqput", "if seededHold(gp) { return }"),
		prepend("park_m", "seededPark(gp)"),
		prepend("Gosched", "if seededActive() { mcall(seededYield); return }"),
		prepend("execute", "seededExecute(gp)"),
		prepend("schedule", "seededSchedule()"),
		prepend("goexit0", "seededExit(gp)"),
		// A goroutine that waits for its turn is runnable even while all threads are idle.
		replace("checkdead", "isSystemGoroutine(", "gp.seeded.needsTurn || $0"),
		// Ids then rise in the order of the go statements, on whichever processor those run.
		replace("_GoidCacheBatch", "16", "1"),
	},
	"runtime/mgc.go":       {replaceAll("Gosched()", "mcall(gosched_m)")}, // keeps the turn
	"runtime/netpoll.go":   {prepend("netpollblock", "defer seededRejoin()")},
	"runtime/panic.go":     {prepend("dopanic_m", "seededCrash(gp)")},
	"runtime/traceback.go": {replace("goroutineheader", `" [", status`, `" [", seededStatus(gp, status)`)},
	"runtime/select.go":    {replace("selectgo", "cheaprandn", "seededChoice")},
	// A timer keeps its rank among those of one instant, because a select adds timers in address order.
	"runtime/time.go": {
		prepend("timer.init", "if seededActive() { t.rand = uint32(seededDraw(seededOrder)) }"),
		replace("timer.maybeAdd", "t.rand = cheaprand()", "if !seededActive() { $0 }"),
	},

	// Hashes are fixed outside of runs too, because a run may range over a map that is older than itself.
	"internal/runtime/maps/map.go":             {fixedHash},
	"internal/runtime/maps/runtime.go":         {fixedHash, prepend("runtime_mapassign", "seededAssign(typ, m, key)")},
	"internal/runtime/maps/runtime_alg.go":     {fixedKeys("AlgInit"), fixedKeys("initAlgAES")},
	"internal/runtime/maps/runtime_fast32.go":  {fixedHash, prepend("runtime_mapassign_fast32ptr", assignPointer)},
	"internal/runtime/maps/runtime_fast64.go":  {fixedHash, prepend("runtime_mapassign_fast64ptr", assignPointer)},
	"internal/runtime/maps/runtime_faststr.go": {fixedHash},
	"internal/runtime/maps/table.go": {
		fixedHash, wrap("Iter.Init"), wrap("Iter.Next"),
		replace("Iter.Init", "entryOffset = rand()", "entryOffset = seededMapOffset()"),
		replace("Iter.Init", "dirOffset = rand()", "dirOffset = seededMapOffset() >> 32"),
	},
	"hash/maphash/maphash.go":      {seededHash},
	"internal/sync/hashtriemap.go": {replace("HashTrieMap.initSlow", "runtime_rand()", "0")},

	"sync/mutex.go": {wrap("Mutex.Lock"), wrap("Mutex.TryLock"), wrap("Mutex.Unlock")},
	"sync/rwmutex.go": {
		wrap("RWMutex.Lock"), wrap("RWMutex.TryLock"), wrap("RWMutex.Unlock"),
		wrap("RWMutex.RLock"), wrap("RWMutex.TryRLock"), wrap("RWMutex.RUnlock"),
	},
	"sync/pool.go": {wrap("Pool.Put"), wrap("Pool.Get")},

	"math/rand/rand.go":               {replaceAll(" runtime.rand\n", " runtime.seededRand\n")},
	"math/rand/v2/rand.go":            {replaceAll(" runtime.rand\n", " runtime.seededRand\n")},
	"crypto/internal/sysrand/rand.go": {prepend("Read", "if seededActive() { seededRead(b); return }")},

	// The signals of the test binary are not meant for a simulated process.
	"os/signal/signal.go": {
		prepend("Notify", "if c != nil && seededActive() { return }"),
		prepend("cancel", "if seededActive() { return }"),
	},
}

var (
	fixedHash  = replaceAll(", m.seed", ", 0")
	seededHash = replaceAll(" runtime.rand\n", " runtime.seededHashRand\n")
)

func fixedKeys(function string) edit {
	return replace(function, "bootstrapRand()", "seededMix(uint64(i))")
}

const assignPointer = "seededAssign(typ, m, unsafe.Pointer(&key))"
