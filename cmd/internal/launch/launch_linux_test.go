package launch

import (
	"os"
	"os/exec"
	"testing"
)

// The test runs itself again. That process gets a frozen child, and is killed.
func TestGuardEndsFrozenProcessesAfterKill(t *testing.T) {
	if os.Getenv("GUARDED") != "" {
		child := exec.Command("sh", "-c", "trap '' HUP; echo frozen; (sleep 0.1; kill -9 $PPID) & kill -STOP $$; sleep 30; echo survived")
		child.Stdout = os.Stdout
		p, err := Start(child, os.DevNull)
		if err != nil {
			t.Fatal(err)
		}
		<-p.Ended
		t.Fatal(child.ProcessState)
	}
	t.Setenv("GUARDED", "1")
	if out, err := exec.Command(os.Args[0], "-test.run", t.Name()).Output(); string(out) != "frozen\n" {
		t.Fatalf("%v: %s", err, out)
	}
}
