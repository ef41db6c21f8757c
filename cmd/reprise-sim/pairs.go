package main

import (
	"sync"
	"sync/atomic"
)

// inPairs is the histories.Each that makes two calls at a time. More would be faster on large
// machines, but each partition that is being judged takes much memory.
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
