package page

import (
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/story"
)

// mostPictured is the number of operations above which a history gets no picture, because that takes about as
// much memory as the check.
const mostPictured = 100_000

// picture returns an HTML page on which porcupine, the linearizability checker, shows the
// operations on one partition, preferably the failing one. A history without operations gives an
// empty string.
func picture(p Page) string {
	if p.Report == nil || p.History == nil {
		return ""
	}
	busy := func(r checker.PartitionReport) bool { return r.Appends+r.Reads+r.StartReads > 0 }
	at := slices.IndexFunc(p.Report.Partitions, func(r checker.PartitionReport) bool {
		return busy(r) && story.Place(r.Topic, r.Partition) == p.Story.Partition
	})
	if at < 0 {
		at = slices.IndexFunc(p.Report.Partitions, busy)
	}
	if at < 0 {
		return ""
	}
	var b strings.Builder
	r := &p.Report.Partitions[at]
	if err := checker.Visualize(&b, p.History, checker.Key{Topic: r.Topic, Partition: r.Partition}, p.Report); err != nil {
		return "" // the page is useful without the picture
	}
	if p.Recording != nil {
		return recording.RenameRecords(b.String())
	}
	return b.String()
}
