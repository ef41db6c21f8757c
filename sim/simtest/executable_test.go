//go:build unix

package simtest

import "testing"

func TestRunForgetsFinishedCommands(t *testing.T) {
	t.Parallel()
	Run(t, Config{RealTime: true, Nodes: 1, Seeds: 1}, func(c *Cluster) {
		if lines, err := c.Lines(Command{Args: []string{"echo", "row"}}); len(lines) != 1 {
			t.Errorf("the lines are %q, and the error is %v", lines, err)
		}
		if c.holds(func(r *run) bool { return len(r.executables) > 0 }) {
			t.Error("the run still holds the command, with its output")
		}
	})
}
