package signal

import _ "unsafe" // for linkname

//go:linkname seededActive runtime.seededActive
func seededActive() bool
