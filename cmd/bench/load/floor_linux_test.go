package load

import (
	"os"
	"testing"
	"time"
)

func TestFloorRunsInEveryRound(t *testing.T) {
	parent := t.TempDir()
	for round := range 2 {
		if _, err := Floor(parent, 10*time.Millisecond); err != nil {
			t.Fatalf("round %d: %v", round+1, err)
		}
	}
	if left, err := os.ReadDir(parent); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, error: %v", left, err)
	}
}
