package restore

import (
	"context"
	"errors"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
)

func (t *topic) restoreGroup() string { return api.RestoreGroup(api.TopicID(t.existing.Id)) }

// markUnfinished tells backups to leave a topic out. It commits an offset, because that creates the group.
func (r *run) markUnfinished(ctx context.Context, t *topic) error {
	if t.unfinished = true; t.complete() {
		_, err := r.client.DescribeGroup(ctx, t.restoreGroup())
		if errors.Is(err, client.ErrUnknownGroup) {
			t.unfinished, err = false, nil
		}
		return err
	}
	first := &api.GroupPartition{Topic: t.Name, TopicId: t.existing.Id}
	return r.client.ImportOffsets(ctx, t.restoreGroup(), []*api.GroupOffset{{Partition: first}})
}

// removeMarks also removes those of interrupted runs.
func (r *run) removeMarks(ctx context.Context) error {
	for _, t := range r.topics {
		if err := r.client.DeleteGroup(ctx, t.restoreGroup()); err != nil && !errors.Is(err, client.ErrUnknownGroup) {
			return err
		}
	}
	return nil
}
