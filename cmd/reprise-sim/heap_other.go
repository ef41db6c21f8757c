//go:build !linux

package main

// adviseHugePages does nothing, because only Linux takes such advice.
func adviseHugePages([]byte) {}
