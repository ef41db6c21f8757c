package sysrand

import _ "unsafe" // for linkname

//go:linkname seededActive runtime.seededActive
func seededActive() bool

//go:linkname seededRand runtime.seededRand
func seededRand() uint64

func seededRead(b []byte) {
	for i := range b {
		b[i] = byte(seededRand())
	}
}
