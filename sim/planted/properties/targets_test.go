package main

import (
	"slices"
	"testing"
	"testing/fstest"
)

func TestTargetsAreFound(t *testing.T) {
	tests := &fstest.MapFile{Data: []byte(`package p
func TestPlain()    { strings.Repeat() }
func TestProperty() { rapid.Check(t, func() { strings.Repeat() }) }
func TestModel()    { check() }
func check()        { rapid.Check(t, func() { t.Repeat() }) }
func FuzzDecode()   {}`)}
	properties, fuzzers, err := findTargets(fstest.MapFS{
		"broker/a_test.go": tests, "broker/testdata/a_test.go": tests, "sim/a_test.go": tests, "other/a_test.go": tests, "other/go.mod": {},
	})
	if want := []target{{"./broker", "TestModel", modelShare}, {"./broker", "TestProperty", 1}}; err != nil || !slices.Equal(properties, want) {
		t.Errorf("properties %v, %v; want %v", properties, err, want)
	}
	if want := []target{{"./broker", "FuzzDecode", 1}, {"./sim", "FuzzDecode", 1}}; !slices.Equal(fuzzers, want) {
		t.Errorf("fuzzers %v, want %v", fuzzers, want)
	}
}
