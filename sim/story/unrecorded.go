package story

import (
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/recording"
)

// maxEntries is above MaxLines, because nothing tells which entries matter.
const maxEntries = 2 * MaxLines

// LastEntries returns the lines for a run that was not recorded: the last entries in its log that are not
// about nodes.
func LastEntries(result *sim.Result) (lines []Line) {
	for _, e := range result.Events {
		if host := recording.Name(env.Endpoint(e.Who)); host != "" && !recording.IsNode(host) {
			lines = append(lines, Line{Micros: e.At * 1000, Text: shorten(host + " " + e.What), Event: -1})
		}
	}
	return lines[max(0, len(lines)-maxEntries):]
}
