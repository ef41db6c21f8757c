package kafka

import (
	"cmp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
)

type configEdit = kmsg.IncrementalAlterConfigsRequestResourceConfig

// configChange is what a request wants of one resource.
type configChange struct {
	configResource
	edits []configEdit
	// replaces: the other configs go back to their defaults.
	replaces     bool
	validateOnly bool
}

// incrementalAlterConfigs changes the named configs of topics, groups and brokers. The edits of each happen
// together or not at all.
func incrementalAlterConfigs(x *exchange, q *kmsg.IncrementalAlterConfigsRequest, out *kmsg.IncrementalAlterConfigsResponse) {
	out.Resources = x.changeConfigs(mapped(q.Resources, func(r kmsg.IncrementalAlterConfigsRequestResource) configChange {
		return configChange{configResource: configResource{r.ResourceType, r.ResourceName}, edits: r.Configs}
	}), q.ValidateOnly)
}

// changeConfigs returns the answers, which its callbacks fill.
func (x *exchange) changeConfigs(changes []configChange, validateOnly bool) []kmsg.IncrementalAlterConfigsResponseResource {
	resource := func(c configChange) configResource { return c.configResource }
	changes, refusals := onceEach(changes, resource)
	out := defaults[kmsg.IncrementalAlterConfigsResponseResource](len(changes))
	x.confirmed(topicsAmong(mapped(changes, resource)), func(v *view, stale *api.Error) {
		broker := x.brokerConfigs(v)
		for i, c := range changes {
			c.validateOnly = validateOnly
			done := func(e *api.Error) {
				out[i].ResourceType, out[i].ResourceName, out[i].ErrorCode, out[i].ErrorMessage = c.kind, c.name, errorCode(e), errorMessage(e)
			}
			x.checkConfigAccess(api.Acl_ALTER_CONFIGS, c.configResource, func(denied *api.Error) {
				q, e := c.alteration(broker)
				if e = cmp.Or(denied, refusals[i], stale, e); e != nil || q == nil {
					done(e)
					return
				}
				x.change(q, func(r *api.Response) { done(c.refusal(r.Error)) })
			})
		}
	})
	return out
}

// refusal gives the node's error Kafka's code. A bad value is INVALID_REQUEST for a broker.
func (c configChange) refusal(e *api.Error) *api.Error {
	if c.kind == kmsg.ConfigResourceTypeBroker && e.GetCode() == api.Code_INVALID_CONFIG {
		return &api.Error{Code: api.Code_INVALID_REQUEST, Message: e.Message}
	}
	return e
}

// alteration translates a change. The request is nil if none has to be sent.
func (c configChange) alteration(b brokerConfigs) (api.RequestBody, *api.Error) {
	if names := mapped(c.edits, func(edit configEdit) string { return edit.Name }); len(distinct(names)) < len(names) {
		return nil, invalidRequest("the request names a config more than once")
	}
	if e := c.check(b.view); e != nil {
		return nil, e
	}
	if c.isGroup() {
		return c.groupAlteration()
	}
	if !c.isTopic() {
		return b.alteration(c)
	}
	t, e := b.topic(c.name)
	if e != nil {
		return nil, e
	}
	q, e := c.editsOf(topicConfigs(t))
	if len(q.GetSet())+len(q.GetUnset()) == 0 {
		return nil, e
	}
	q.Topic, q.ValidateOnly = &api.TopicRef{Name: t.Name, Id: t.Id}, c.validateOnly
	return q, nil
}

// editsOf returns what is to be set and unset in a resource that has the present configs.
func (c configChange) editsOf(present []meta.ConfigInfo) (*api.AlterTopicRequest, *api.Error) {
	q := &api.AlterTopicRequest{}
	for _, edit := range c.edits {
		if e := addEdit(q, edit, present); e != nil {
			return nil, e
		}
	}
	for _, other := range present {
		if c.replaces && !slices.ContainsFunc(c.edits, func(edit configEdit) bool { return edit.Name == other.Name }) {
			q.Unset = append(q.Unset, other.Name)
		}
	}
	return q, nil
}

// addEdit adds an edit to the request for a resource that has the present configs.
func addEdit(q *api.AlterTopicRequest, edit configEdit, present []meta.ConfigInfo) *api.Error {
	switch old, _ := configNamed(present, edit.Name); {
	case edit.Op == kmsg.IncrementalAlterConfigOpDelete:
		q.Unset = append(q.Unset, edit.Name)
	case edit.Value == nil:
		return nullConfig(api.Code_INVALID_REQUEST, edit.Name)
	case edit.Op == kmsg.IncrementalAlterConfigOpSet:
		q.Set = append(q.Set, configOf(edit.Name, *edit.Value))
	case edit.Op != kmsg.IncrementalAlterConfigOpAppend && edit.Op != kmsg.IncrementalAlterConfigOpSubtract:
		return api.Errorf(api.Code_INVALID_REQUEST, "there is no operation %d on a config", edit.Op)
	case old.Type != meta.ListConfig:
		return api.Errorf(api.Code_INVALID_CONFIG, "config %+.64q is no list, so nothing can be appended or subtracted; set it", edit.Name)
	default:
		q.Set = append(q.Set, configOf(edit.Name, editList(old.Value, edit)))
	}
	return nil
}

// editList appends words to a list, or subtracts them.
func editList(list string, edit configEdit) string {
	separates := func(r rune) bool { return r == ',' || r == ' ' }
	words, given := strings.FieldsFunc(list, separates), strings.FieldsFunc(*edit.Value, separates)
	if edit.Op == kmsg.IncrementalAlterConfigOpAppend {
		return strings.Join(distinct(append(words, given...)), ",")
	}
	given = distinct(given) // in front, they turn equal words into repetitions
	return strings.Join(distinct(slices.Concat(given, words))[len(given):], ",")
}
