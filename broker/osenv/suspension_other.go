//go:build !linux

package osenv

// begin does nothing on this platform: reading a clock that keeps running while the machine is
// suspended would require cgo.
func (s *suspension) begin() {}
