package access

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
)

func TestConfigsNeedDescribeConfigs(t *testing.T) {
	r := api.NewResponse(&api.MetadataResponse{Topics: []*api.TopicInfo{{
		Name: "t", SegmentBytes: 1, Configs: []*api.TopicConfig{{Name: "cleanup.policy"}, {Name: "max.message.bytes"}, {Name: "retention.ms"}},
	}}})
	for _, c := range []struct {
		allowed      Need
		configs      int
		segmentBytes uint64
	}{
		{topic(api.Acl_DESCRIBE, "t"), 0, 0},
		{cluster(api.Acl_ALTER), 0, 0},
		{topic(api.Acl_DELETE, "t"), 1, 0},
		{topic(api.Acl_WRITE, "t"), 2, 0},
		{topic(api.Acl_DESCRIBE_CONFIGS, "t"), 3, 1},
	} {
		got := Filter(r, func(n Need) bool { return n == c.allowed || n.Operation == api.Acl_DESCRIBE }).GetMetadata().Topics[0]
		if !slices.Equal(got.Configs, r.GetMetadata().Topics[0].Configs[:c.configs]) || got.SegmentBytes != c.segmentBytes {
			t.Errorf("%+v shows %v", c.allowed, got)
		}
	}
}
