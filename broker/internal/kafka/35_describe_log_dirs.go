package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// logDir stands for the node's one data folder, whose path the node does not know. Tools expect an
// absolute path.
const logDir = "/data"

// describeLogDirs answers with the size of the segment files of each replica on this node.
func describeLogDirs(x *exchange, q *kmsg.DescribeLogDirsRequest, out *kmsg.DescribeLogDirsResponse) {
	x.retry(&api.DescribeNodeRequest{}, func(r *api.Response) {
		if out.ErrorCode = errorCode(r.Error); r.Error != nil {
			return
		}
		x.allTopics(func(v *view) {
			out.Dirs = []kmsg.DescribeLogDirsResponseDir{{
				Dir: logDir, Topics: logSizes(q, v, r.GetDescribeNode()), TotalBytes: -1, UsableBytes: r.GetDescribeNode().GetFreeBytes(),
			}}
		})
	})
}

func logSizes(q *kmsg.DescribeLogDirsRequest, v *view, node *api.DescribeNodeResponse) (out []kmsg.DescribeLogDirsResponseDirTopic) {
	sizes, named := make(map[uint64]int64), selection(q.Topics)
	for _, g := range node.GetGroups() {
		sizes[g.Group] = g.LogBytes + g.CopiedBytes
	}
	for _, t := range v.Topics {
		topic := kmsg.DescribeLogDirsResponseDirTopic{Topic: topicName(t.Name)}
		for _, p := range t.Partitions {
			if size, here := sizes[p.Group]; here && named(t, p) {
				topic.Partitions = append(topic.Partitions, kmsg.DescribeLogDirsResponseDirTopicPartition{Partition: p.Partition, Size: size})
			}
		}
		if len(topic.Partitions) > 0 {
			out = append(out, topic)
		}
	}
	return out
}
