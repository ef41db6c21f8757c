package kafka

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// alterReplicaLogDirs confirms that replicas are in the node's one log dir. Kafka's tool for reassignments
// names it in the file for a rollback.
func alterReplicaLogDirs(x *exchange, q *kmsg.AlterReplicaLogDirsRequest, out *kmsg.AlterReplicaLogDirsResponse) {
	x.checkCluster(api.Acl_ALTER, func(denied *api.Error) {
		x.latest(nil, func(v *view) {
			for _, dir := range q.Dirs {
				for _, t := range dir.Topics {
					answers := mapped(t.Partitions, func(number int32) kmsg.AlterReplicaLogDirsResponseTopicPartition {
						code := cmp.Or(errorCode(denied), v.checkLogDir(dir.Dir, t.Topic, number))
						return kmsg.AlterReplicaLogDirsResponseTopicPartition{Partition: number, ErrorCode: code}
					})
					out.Topics = append(out.Topics, kmsg.AlterReplicaLogDirsResponseTopic{Topic: t.Topic, Partitions: answers})
				}
			}
		})
	})
}

func (v *view) checkLogDir(dir, topic string, partition int32) int16 {
	switch p, unknown := v.partition(topic, partition); {
	case dir != logDir:
		return codeLogDirNotFound
	case unknown != nil:
		return errorCode(unknown)
	case !holds(p, v.NodeId):
		return codeReplicaNotAvailable
	}
	return codeNone
}
