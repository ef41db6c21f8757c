package bufferpool

import "testing"

func TestPoolLendsTheLengthAskedFor(t *testing.T) {
	var pool Pool
	pool.Put(new(make([]byte, 4100))) // no power of two: must not be lent as an 8 KiB buffer
	for range 2 {
		for _, size := range []int{0, 1, 1 << 10, 1<<10 + 1, 1 << minClass, 5000, 1 << 20, 1<<maxClass + 1} {
			b := pool.Get(size)
			if len(*b) != size || cap(*b) > 2*size {
				t.Errorf("asked for %d bytes, got %d with a capacity of %d", size, len(*b), cap(*b))
			}
			pool.Put(b)
		}
	}
}
