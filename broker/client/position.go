package client

import (
	"errors"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
)

// ErrTopicReplaced: the topic was deleted and created again, so offsets of the old topic are no
// longer valid. errors.Is also matches this error with ErrUnknownTopic.
//
// After this error, a Consumer continues at the start of the new topic. Other calls return the
// error once; if the program repeats the call, its offset is taken to refer to the new topic. The
// exception is a fetch whose FetchOptions.Topic names the old topic, which keeps failing.
var ErrTopicReplaced = errors.New("the topic was deleted and made again")

// Position is an offset together with the id of its topic. A program that stores positions stores
// both. If the topic is deleted and created again, the id shows that the offset is void.
type Position struct {
	// Topic is the topic's id. If it is 0, the offset is valid in any topic of the same name.
	Topic uint64
	// Offset is the offset of the next message to read, or one of the constants Earliest and
	// Latest.
	Offset int64
}

// maxTold limits the number of topics whose ids the client remembers in Client.told.
const maxTold = 65_536

// incarnation guesses the topic id that a caller's offset refers to, so that a re-created topic can
// be detected. The guess is the id that the topic had when the client last returned an offset of
// this partition.
//
// The result 0 disables the check. It is returned for offset 0, which is the start of any topic,
// and if the client has not yet returned an offset of this partition and so cannot know the id.
func (c *Client) incarnation(topic string, partition int32, offset int64) api.TopicID {
	if offset <= 0 {
		return 0
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.told[topic][partition]
}

// noteIncarnation remembers the id of the topic that a result's offset belongs to. If the result
// says that the topic was deleted and created again, it remembers the new topic's id.
func (c *Client) noteIncarnation(topic string, partition int32, r core.Result) {
	id := r.Successor
	if r.Err == nil {
		id = r.Topic
	}
	if id == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.told[topic] == nil {
		if len(c.told) >= maxTold {
			clear(c.told)
		}
		c.told[topic] = map[int32]api.TopicID{}
	}
	c.told[topic][partition] = id
}

// forgetTopic forgets the remembered ids of a topic that the program itself has deleted.
func (c *Client) forgetTopic(topic string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.told, topic)
}
