package kafkaclient

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// place is a partition of a topic.
type place = testbed.TopicPartition

func placeOf(topic string, number int32) place {
	return place{Topic: topic, Number: api.Partition(number)}
}

func comparePlaces(a, b place) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Number, b.Number))
}

func placesOf(topic string, numbers []int32) []place {
	return mapped(numbers, func(number int32) place { return placeOf(topic, number) })
}

// nest brings partitions into the form of a request: a list of topics, each with a list of entries.
// entry gets the index of a partition in the list, and its number.
func nest[T, P any](list []place, topic func(string, []P) T, entry func(i int, number int32) P) []T {
	names, entries, topics := []string(nil), make(map[string][]P), []T{}
	for i, p := range list {
		if entries[p.Topic] = append(entries[p.Topic], entry(i, int32(p.Number))); len(entries[p.Topic]) == 1 {
			names = append(names, p.Topic)
		}
	}
	for _, name := range names {
		topics = append(topics, topic(name, entries[name]))
	}
	return topics
}

func justNumber(_ int, number int32) int32 { return number }

// match returns the entry of each partition that was asked for. The answer must have these, and no others.
func match[T, P any](c *conn, asked []place, topics []T, open func(T) (string, []P), number func(P) int32) []P {
	matched, got := make([]P, len(asked)), []place(nil)
	for _, t := range topics {
		name, entries := open(t)
		for _, entry := range entries {
			got = append(got, placeOf(name, number(entry)))
			if i := slices.Index(asked, got[len(got)-1]); i >= 0 {
				matched[i] = entry
			}
		}
	}
	if !slices.Equal(sorted(got), sorted(asked)) {
		c.reject("answers for the partitions %v, and not for %v", got, asked)
	}
	return matched
}

func sorted(list []place) []place { return slices.SortedFunc(slices.Values(list), comparePlaces) }

func mapped[A, B any](list []A, f func(A) B) (out []B) {
	for _, a := range list {
		out = append(out, f(a))
	}
	return out
}
