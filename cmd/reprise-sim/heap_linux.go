package main

import "syscall"

// adviseHugePages asks the kernel for huge pages. A run sweeps through all of its heap several times a
// second, so small pages cost it many misses of the TLB. A kernel that refuses only makes it slower.
func adviseHugePages(memory []byte) { _ = syscall.Madvise(memory, syscall.MADV_HUGEPAGE) }
