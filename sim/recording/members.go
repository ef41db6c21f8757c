package recording

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// Values of Part.Text in messages between a member of a consumer group and its coordinator.
const (
	// Keeps: the coordinator says that the member may read the partition.
	Keeps = "may read it"
	// Gives: the coordinator says that the member still owns the partition, and has to give it up.
	Gives = "has to give it up"
	// Given: the member says that it has stopped reading the partition.
	Given = "has given it up"
)

// membership describes a coordinator's answer, with one Part for each partition that the member
// keeps or has to give up. m may be nil.
func (r *reader) membership(m *api.MembershipResponse) []Part {
	return append(r.memberParts(m.GetKeeps(), TagKeeps, Keeps), r.memberParts(m.GetGives(), TagGives, Gives)...)
}

func (r *reader) memberParts(list []*api.GroupPartition, tag Tag, text string) (parts []Part) {
	for _, p := range list {
		topic := &api.TopicRef{Name: p.GetTopic(), Id: p.GetTopicId()}
		parts = append(parts, Part{Partition: r.place(topic, p.GetPartition()), Offset: histories.NoOffset, Text: text, Tags: []Tag{tag}})
	}
	return parts
}
