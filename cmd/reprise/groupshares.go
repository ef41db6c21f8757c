package main

import (
	"context"
	"fmt"
	"io"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
)

// notBegun stands for the start offset in a partition where a share group has not begun.
const notBegun = "-"

// viewShares lists the partitions of a share group. Their leaders count the lag, because records are
// finished in any order.
func viewShares(ctx context.Context, cl *client.Client, group string, names map[uint64]string) ([]groupOffsetView, error) {
	offsets, err := cl.ShareOffsets(ctx, group)
	list := []groupOffsetView{}
	for _, o := range offsets {
		v := groupOffsetView{Topic: nameOf(o.Partition, names), Partition: o.Partition.GetPartition(), Unavailable: o.Unavailable}
		if o.Offset >= 0 {
			v.Offset, v.Lag = &o.Offset, &o.Lag
		}
		list = append(list, v)
	}
	sortOffsets(list)
	return list, err
}

func shareTable(out io.Writer, partitions []groupOffsetView) error {
	table := newTable(out, "TOPIC", "PARTITION", "START", "LAG")
	for _, p := range partitions {
		start, lag := orUnknown(p.Offset), orUnknown(p.Lag)
		if p.Offset == nil && !p.Unavailable {
			start, lag = notBegun, notBegun
		}
		table.row(p.Topic, p.Partition, start, lag)
	}
	return table.Flush()
}

// checkAvailable returns an error if a share of some topics is unknown, so that a reset leaves none out.
func checkAvailable(offsets []*api.GroupOffset, topics map[uint64]string) error {
	for _, o := range offsets {
		if topic, chosen := topics[o.Partition.GetTopicId()]; chosen && o.Unavailable {
			return fmt.Errorf("%s partition %d has no leader that answers; see 'reprise cluster status'", topic, o.Partition.GetPartition())
		}
	}
	return nil
}
