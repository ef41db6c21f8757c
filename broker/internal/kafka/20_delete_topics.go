package kafka

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// topicToDelete is a topic as the request names it: by its name, or from version 6 on by its UUID.
type topicToDelete struct {
	name  string
	named bool
	uuid  [16]byte
}

// deleteTopics answers when meta has deleted the topics. Their files go in the background.
func deleteTopics(x *exchange, q *kmsg.DeleteTopicsRequest, out *kmsg.DeleteTopicsResponse) {
	topics := mapped(q.TopicNames, func(name string) topicToDelete { return topicToDelete{name: name, named: true} })
	for _, t := range q.Topics {
		topics = append(topics, topicToDelete{*cmp.Or(t.Topic, new("")), t.Topic != nil, t.TopicID})
		x.noteNamed(t.TopicID)
	}
	topics, refusals := onceEach(topics, func(t topicToDelete) topicToDelete { return t })
	out.Topics = defaults[kmsg.DeleteTopicsResponseTopic](len(topics))
	var names []string // only the list of all topics finds one by its UUID
	if !slices.ContainsFunc(topics, func(t topicToDelete) bool { return !t.named }) {
		names = mapped(topics, func(t topicToDelete) string { return t.name })
	}
	x.confirmed(names, func(v *view, stale *api.Error) {
		for i, t := range topics {
			x.deleteTopic(v, t, cmp.Or(refusals[i], stale), &out.Topics[i])
		}
	})
}

func (x *exchange) deleteTopic(v *view, t topicToDelete, refusal *api.Error, out *kmsg.DeleteTopicsResponseTopic) {
	if out.TopicID = t.uuid; t.named {
		out.Topic = &t.name
	}
	ref := topicRef(t.name)
	switch found := cmp.Or(v.byUUID[t.uuid], v.byName[t.name]); {
	case refusal != nil:
	case t.named == (t.uuid != [16]byte{}):
		refusal = invalidRequest("give either the name of a topic or its id")
	case found != nil:
		ref, out.Topic, out.TopicID = &api.TopicRef{Name: found.Name, Id: found.Id}, new(topicName(found.Name)), x.topicUUID(found.Id)
	case !t.named:
		refuseUnknownUUID(out)
		return
	}
	x.changeUnless(refusal, &api.DeleteTopicRequest{Topic: ref}, func(r *api.Response) {
		if r.Error != nil {
			out.TopicID, out.ErrorCode, out.ErrorMessage = t.uuid, errorCode(r.Error), errorMessage(r.Error)
		}
		if !t.named && out.ErrorCode == codeTopicAuthorizationFailed {
			x.operationsOn(api.Acl_TOPIC, []string{ref.Name}, func(_ int, set operationSet) {
				if !mayDescribe(set) {
					refuseUnknownUUID(out)
				}
			})
		}
	})
}

// refuseUnknownUUID answers for a topic that does not exist, or whose name the client may not learn.
func refuseUnknownUUID(out *kmsg.DeleteTopicsResponseTopic) {
	out.Topic, out.ErrorCode, out.ErrorMessage = nil, codeUnknownTopicID, new("there is no topic with this id, or no longer")
}
