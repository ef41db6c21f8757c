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
	replaces bool
}

// incrementalAlterConfigs changes the named configs of topics. The edits of a topic happen together
// or not at all.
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
		for i, c := range changes {
			done := func(e *api.Error) {
				out[i].ResourceType, out[i].ResourceName, out[i].ErrorCode, out[i].ErrorMessage = c.kind, c.name, errorCode(e), errorMessage(e)
			}
			x.checkConfigAccess(api.Acl_ALTER_CONFIGS, c.configResource, func(denied *api.Error) {
				q, e := c.alteration(v)
				if e = cmp.Or(denied, refusals[i], stale, e); e != nil || len(q.GetSet())+len(q.GetUnset()) == 0 {
					done(e)
					return
				}
				q.ValidateOnly = validateOnly
				x.change(q, func(r *api.Response) { done(r.Error) })
			})
		}
	})
	return out
}

// alteration translates a change. For a broker the result is nil.
func (c configChange) alteration(v *view) (*api.AlterTopicRequest, *api.Error) {
	names := distinct(mapped(c.edits, func(edit configEdit) string { return edit.Name }))
	if len(names) < len(c.edits) {
		return nil, invalidRequest("the request names a config more than once")
	}
	if !c.isTopic() {
		return nil, cmp.Or(c.check(v), checkBrokerEdits(c.edits))
	}
	t, e := v.topic(c.name)
	if e != nil {
		return nil, e
	}
	q, present := &api.AlterTopicRequest{Topic: &api.TopicRef{Name: t.Name, Id: t.Id}}, topicConfigs(t)
	for _, edit := range c.edits {
		if e := addEdit(q, edit, present); e != nil {
			return nil, e
		}
	}
	for _, other := range present {
		if c.replaces && !slices.Contains(names, other.Name) {
			q.Unset = append(q.Unset, other.Name)
		}
	}
	return q, nil
}

// checkBrokerEdits accepts only deletions, which have nothing to delete. Kafka's tool for
// reassignments sends them when it is done.
func checkBrokerEdits(edits []configEdit) *api.Error {
	for _, edit := range edits {
		if edit.Op != kmsg.IncrementalAlterConfigOpDelete {
			return api.Errorf(api.Code_INVALID_REQUEST, "config %+.64q of a broker cannot be changed while it runs; set it on a topic, or start the node with other flags", edit.Name)
		}
	}
	return nil
}

// addEdit adds an edit to the request for a topic that has the present configs.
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
	return strings.Join(slices.DeleteFunc(words, func(word string) bool { return slices.Contains(given, word) }), ",")
}
