package main

import (
	"strings"
	"testing"
)

func TestIntendedSize(t *testing.T) {
	for _, c := range []struct {
		size      int
		init      bool
		own, join string
		want      int
	}{
		{0, true, "a:1", "", 0},
		{0, true, "a:1", "service:1", 0},
		{0, false, "a:1", "a:1 b:1 c:1", 0},
		{5, true, "a:1", "a:1 b:1 c:1", 5},
		{0, true, "a:1", "a:1 b:1 c:1 b:1", 3},
		{0, true, "A.example.org:1", "a:1 b:1 c:1", 3},
		{0, true, "10.0.0.1:1", "a:1 b:1 c:1", 3},
		{0, true, "127.0.0.1:1", "localhost:1 localhost:2", 2},
		{0, true, "a:1", "b:1 c:1", 3},
		{0, true, "10.0.0.1:1", "10.0.0.2:1 10.0.0.3:1", 3},
		{0, true, "127.0.0.1:1", "localhost:2 localhost:3", 3},
	} {
		f := serveFlags{clusterSize: c.size, init: c.init, listen: []string{"0.0.0.0:1"}, advertise: []string{c.own}, join: strings.Fields(c.join)}
		if got := f.intendedSize(); got != c.want {
			t.Errorf("%+v gives the size %d", c, got)
		}
	}
}
