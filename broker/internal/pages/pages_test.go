package pages

import (
	"strings"
	"testing"
)

func TestGrow(t *testing.T) {
	for _, n := range []int{0, 1, largeBytes, largeBytes + 1} {
		b := Grow([]byte("head"), n)
		if string(b) != "head" || cap(b)-len(b) < n {
			t.Errorf("Grow by %d gives %q with a capacity of %d", n, b, cap(b))
		}
		if again := Grow(b, n); &again[0] != &b[0] {
			t.Errorf("Grow by %d replaces a buffer that has room", n)
		}
	}
}

func TestJoin(t *testing.T) {
	for _, n := range []int{0, largeBytes} {
		middle := strings.Repeat("x", n)
		if got := Join([]byte("a"), nil, []byte(middle), []byte("z")); string(got) != "a"+middle+"z" {
			t.Errorf("Join around %d bytes gives %d other bytes", n, len(got))
		}
	}
}
