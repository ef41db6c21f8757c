package core

import (
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// notSent makes a local error response for a request that never left the client. It uses NOT_READY,
// because that code means that the request had no effect and may be retried.
func notSent(format string, args ...any) *api.Response {
	return localError(api.Code_NOT_READY, format, args...)
}

// localError is the client's own error for an attempt that no node answered.
func localError(code api.Code, format string, args ...any) *api.Response {
	return &api.Response{Error: api.Errorf(code, format, args...)}
}

func notUTF8(name string) *api.Error {
	return api.Errorf(api.Code_INVALID_TOPIC_NAME, "%+q cannot name a topic: it is not UTF-8", name)
}

func tooManyTopics() *api.Error {
	return api.Errorf(api.Code_OVERLOADED, "the client uses %d topics at once, its bound", maxTopics)
}

// finalError returns the error of an operation, and whether the operation definitely had no effect.
// err is the error of the last attempt. doubt is the error of an earlier attempt with an unknown
// outcome, or nil.
func finalError(err, doubt *api.Error) (*api.Error, bool) {
	if doubt == nil {
		return err, err.Code.Definite()
	}
	if err.Code.Definite() {
		return api.Errorf(doubt.Code, "an attempt was left in doubt (%s), and a later one answered %s", doubt.Message, err.Error()), false
	}
	return err, false
}

// notFound is the error for a partition that a look-up did not find.
func (t *topic) notFound(p api.Partition) *api.Error {
	switch count := len(t.partitions); {
	case t.denied != nil:
		return t.denied
	case count == 0:
		return api.Errorf(api.Code_UNKNOWN_TOPIC_OR_PARTITION, "there is no topic %q, or no longer; create it, or see topic list", t.name)
	default:
		return api.Errorf(api.Code_UNKNOWN_TOPIC_OR_PARTITION, "the topic %q has no partition %d, only those below %d", t.name, p, count)
	}
}

// whyNoLeader says why the leaders of a topic's partitions are unknown.
func (k *cluster) whyNoLeader(topic string) string {
	if t := k.topics[topic]; t != nil && t.lookUp != nil && t.lookUp.last != nil {
		return "no node said who leads it; the last that was asked: " + t.lookUp.last.Error()
	}
	return fmt.Sprintf("no node said who leads it, of %d that are known", len(k.endpoints))
}

// timeoutError returns the error for records whose deadline has passed. last is the error of their
// last attempt, or nil.
func (w *partitionWriter) timeoutError(last *api.Error) *api.Error {
	code, did, why := api.Code_NOT_LEADER, "took the records in no attempt", ""
	if last == nil {
		why = w.whyUnsent()
	} else {
		why = "the last answer was " + last.Error()
		if last.Code.Retriable() {
			code = last.Code
		}
		if !last.Code.Definite() {
			did = "did not acknowledge the records"
		}
	}
	return w.client.cluster.addForeign(
		api.Errorf(code, "%q partition %d %s before its time was over; %s", w.key.topic, w.key.partition, did, why))
}

func (w *partitionWriter) whyUnsent() string {
	k := w.client.cluster
	switch {
	case w.lookingUp != nil || w.key.mode == Unacknowledged:
		return k.whyNoLeader(w.key.topic)
	case w.idState == idRequested:
		return "no node gave the client a producer id to number them by"
	}
	return "their turn did not come: those before them had no answer, or they lingered for more to share a batch"
}

// addForeign adds a hint to an error's message if a node at a known address has turned out to
// belong to another cluster.
func (k *cluster) addForeign(err *api.Error) *api.Error {
	if len(k.foreign) == 0 || err.Code == api.Code_WRONG_CLUSTER {
		return err
	}
	at := slices.Sorted(maps.Keys(k.foreign))[0]
	return api.Errorf(err.Code, "%s; at %s another cluster answers, not %s, which this client belongs to: see which nodes run there", err.Message, at, k.id)
}
