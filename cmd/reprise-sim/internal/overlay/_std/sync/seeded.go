package sync

import (
	"internal/race"
	"unsafe"
)

//go:linkname seededSyncState runtime.seededSyncState
func seededSyncState() *unsafe.Pointer

//go:linkname seededAwait runtime.seededAwait
func seededAwait(semaphore *uint32)

// shadow is a seeded run's private side of a mutex or a pool. It needs no lock, because the goroutines
// of a run take turns.
//
// A goroutine locks the shadow first, and then the mutex. So a wait for the shadow is a wait for the run
// itself, and lets virtual time pass. A wait for the mutex is one for an outsider, and stops the run.
type shadow struct {
	of   unsafe.Pointer
	next *shadow

	writing          bool
	reading          int
	writers, readers gate
	// sharing counts the readers that share the run's one read lock of the mutex. A second read lock
	// could wait for a writer outside, which waits for the first.
	sharing int

	pooled *pooled
}

// shadows is a hash table. The race detector would see a map, and knows nothing of turns.
type shadows struct {
	buckets [4093]*shadow
	// spare saves an allocation for each Lock.
	spare *shadow
}

// shadowOf returns the shadow of an object, or nil outside a seeded run.
func shadowOf(object unsafe.Pointer) *shadow {
	state := seededSyncState()
	if state == nil {
		return nil
	}
	if *state == nil {
		*state = unsafe.Pointer(new(shadows))
	}
	table := (*shadows)(*state)
	link := table.find(object)
	if *link == nil {
		if *link, table.spare = table.spare, nil; *link == nil {
			*link = new(shadow)
		}
		**link = shadow{of: object}
	}
	return *link
}

func (t *shadows) find(object unsafe.Pointer) **shadow {
	link := &t.buckets[uintptr(object)%uintptr(len(t.buckets))]
	for *link != nil && (*link).of != object {
		link = &(*link).next
	}
	return link
}

func (s *shadow) drop() {
	table := (*shadows)(*seededSyncState())
	*table.find(s.of), table.spare = s.next, s
}

func (s *shadow) held() bool     { return s.writing || s.reading > 0 }
func (s *shadow) readable() bool { return !s.writing && s.writers.first == nil }

func (s *shadow) lock() {
	switch {
	case s == nil:
	case s.held():
		s.writers.wait()
	default:
		s.writing = true
	}
}

func (s *shadow) tryLock(try func() bool) bool {
	if s == nil {
		return try()
	}
	if s.held() {
		return false
	}
	locked := try()
	s.writing = locked
	s.passOn()
	return locked
}

func (s *shadow) unlock() {
	if s == nil {
		return
	}
	for s.writing = false; s.readers.admit(); {
		s.reading++
	}
	s.passOn()
}

// passOn hands a free shadow to the writer that has waited longest, so that none starves.
func (s *shadow) passOn() {
	if s.held() {
		return
	}
	if s.writing = s.writers.admit(); !s.writing {
		s.drop()
	}
}

// gate is a queue of goroutines.
type gate struct{ first, last *waiter }

type waiter struct {
	semaphore uint32
	next      *waiter
}

func (g *gate) wait() {
	w := new(waiter)
	if g.first == nil {
		g.first = w
	} else {
		g.last.next = w
	}
	g.last = w
	seededAwait(&w.semaphore)
}

// admit wakes the first goroutine, and reports whether there was one.
func (g *gate) admit() bool {
	w := g.first
	if w != nil {
		g.first = w.next
		runtime_Semrelease(&w.semaphore, false, 0)
	}
	return w != nil
}

func (m *Mutex) shadow() *shadow { return shadowOf(unsafe.Pointer(&m.mu)) }
func (m *Mutex) Lock()           { m.shadow().lock(); m.plainLock() }
func (m *Mutex) TryLock() bool   { return m.shadow().tryLock(m.plainTryLock) }
func (m *Mutex) Unlock()         { m.plainUnlock(); m.shadow().unlock() }

// shadow avoids the address of rw, which is also that of the Mutex in it.
func (rw *RWMutex) shadow() *shadow { return shadowOf(unsafe.Pointer(&rw.writerSem)) }
func (rw *RWMutex) Lock()           { rw.shadow().lock(); rw.plainLock() }
func (rw *RWMutex) TryLock() bool   { return rw.shadow().tryLock(rw.plainTryLock) }
func (rw *RWMutex) Unlock()         { rw.plainUnlock(); rw.shadow().unlock() }

func (rw *RWMutex) RLock() {
	s := rw.shadow()
	switch {
	case s == nil:
		rw.plainRLock()
		return
	case s.readable():
		s.reading++
	default:
		s.readers.wait()
	}
	if s.sharing == 0 {
		rw.plainRLock()
	}
	s.sharing++
	race.Acquire(unsafe.Pointer(&rw.readerSem))
}

func (rw *RWMutex) TryRLock() bool {
	s := rw.shadow()
	if s == nil {
		return rw.plainTryRLock()
	}
	if !s.readable() || s.sharing == 0 && !rw.plainTryRLock() {
		s.passOn()
		return false
	}
	s.reading++
	s.sharing++
	race.Acquire(unsafe.Pointer(&rw.readerSem))
	return true
}

func (rw *RWMutex) RUnlock() {
	s := rw.shadow()
	if s == nil {
		rw.plainRUnlock()
		return
	}
	race.ReleaseMerge(unsafe.Pointer(&rw.writerSem))
	if s.sharing > 0 { // otherwise the lock was taken outside the run
		s.reading--
		s.sharing--
	}
	if s.sharing == 0 {
		rw.plainRUnlock()
	}
	s.passOn()
}

// pooled is a stack of a pool's items. Each run has its own, because an item may hold a channel or timer
// of its bubble, and because the garbage collector empties a real pool at random times.
type pooled struct {
	item  any
	below *pooled
	depth int
}

const maxPooled = 64

func (p *Pool) Put(x any) {
	if x == nil {
		return
	}
	s := shadowOf(unsafe.Pointer(p))
	if s == nil {
		p.plainPut(x)
		return
	}
	race.ReleaseMerge(poolRaceAddr(x))
	if top := s.pooled; top == nil {
		s.pooled = &pooled{x, nil, 1}
	} else if top.depth < maxPooled {
		s.pooled = &pooled{x, top, top.depth + 1}
	}
}

func (p *Pool) Get() any {
	s := shadowOf(unsafe.Pointer(p))
	if s == nil {
		return p.plainGet()
	}
	if top := s.pooled; top != nil {
		s.pooled = top.below
		race.Acquire(poolRaceAddr(top.item))
		return top.item
	}
	if s.drop(); p.New == nil {
		return nil
	}
	return p.New()
}
