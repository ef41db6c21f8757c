package audit

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/quota"
)

// This file turns a request into the resource and the details of its lines. It walks the request's fields, so a
// new field is logged by itself. Fields of bytes never are: they hold the records, keys, salts and tokens.

const (
	// maxList limits the text of a list, in bytes. The text says how many elements it lacks.
	maxList = 4 << 10
	// maxItems limits the lines for the ACLs or quotas in a request. The node refuses a request with more.
	maxItems = max(access.MaxAtOnce, quota.MaxAtOnce)
)

// description is what the lines of a request say of it.
type description struct {
	// accepted has the values of configs, and attempted lacks them. The node accepts no config that is a secret,
	// but a client may well try one, such as sasl.jaas.config.
	accepted, attempted []item
}

// item is the subject of one line.
type item struct {
	resource string
	details  []slog.Attr
}

func describe(q *api.Request) description {
	return description{accepted: renderer{values: true}.items(q), attempted: renderer{}.items(q)}
}

func (d description) size() (size int) {
	for _, item := range slices.Concat(d.accepted, d.attempted) {
		size += (&Line{Resource: item.resource, Details: item.details}).size()
	}
	return size
}

// itemsAfter returns the items to log for an outcome. r may be nil.
func (d description) itemsAfter(outcome Outcome, r *api.Response) []item {
	deleted := r.GetDeleteAcls()
	switch {
	case outcome != OK:
		return d.attempted
	case len(deleted.GetDeleted()) > 0:
		return each(renderer{}, "acl", deleted.Deleted, access.MaxRules) // the filters alone would not show what is gone
	case deleted != nil:
		return withDetail(d.accepted, slog.Int("deleted", 0))
	case len(r.GetDeleteOffsets().GetSubscribed()) > 0:
		return withDetail(d.accepted, slog.String("kept_topic_ids", clip(fmt.Sprint(r.GetDeleteOffsets().Subscribed))))
	case slices.ContainsFunc(r.GetRemoveMembers().GetCodes(), func(c api.Code) bool { return c != api.Code_OK }):
		return withDetail(d.accepted, slog.String("results", clip(fmt.Sprint(r.GetRemoveMembers().Codes))))
	}
	return d.accepted
}

func withDetail(items []item, detail slog.Attr) []item {
	for i := range items {
		items[i].details = append(items[i].details, detail)
	}
	return items
}

// renderer writes the fields of messages as text.
type renderer struct {
	// values: the values of configs are shown.
	values bool
}

// items gives each ACL and quota a line of its own, so that none can hide at the end of a long list.
func (r renderer) items(q *api.Request) []item {
	switch {
	case len(q.GetCreateAcls().GetAcls()) > 0:
		return each(r, "acl", q.GetCreateAcls().Acls, maxItems)
	case len(q.GetDeleteAcls().GetFilters()) > 0:
		return each(r, "acl", q.GetDeleteAcls().Filters, maxItems)
	case len(q.GetAlterQuotas().GetQuotas()) > 0:
		return each(r, "quota", q.GetAlterQuotas().Quotas, maxItems)
	}
	m := q.ProtoReflect()
	body := m.Get(m.WhichOneof(m.Descriptor().Oneofs().ByName("body"))).Message()
	resource, field := resourceOf(body.Interface())
	details := slices.DeleteFunc(r.details(body), func(a slog.Attr) bool { return a.Key == field })
	return []item{{clip(resource), details}}
}

func each[M proto.Message](r renderer, resource string, list []M, most int) (items []item) {
	for _, m := range list[:min(len(list), most)] {
		items = append(items, item{resource, r.details(m.ProtoReflect())})
	}
	return items
}

// resourceOf returns what a request is about, and the name of the field that says so.
func resourceOf(body proto.Message) (resource, field string) {
	switch body := body.(type) {
	case *api.CreateTopicRequest:
		return "topic:" + body.GetName(), "name"
	case interface{ GetName() string }:
		return "user:" + body.GetName(), "name"
	case interface{ GetGroup() string }:
		return "group:" + body.GetGroup(), "group"
	case interface{ GetTransactionalId() string }:
		return "transactional_id:" + body.GetTransactionalId(), "transactional_id"
	case *api.InitTransactorRequest:
		return "transactional_id:" + body.GetTransactor().GetTransactionalId(), "transactor"
	case interface{ GetTopic() *api.TopicRef }:
		if name := body.GetTopic().GetName(); name != "" {
			return "topic:" + name, "topic"
		}
		return fmt.Sprint("topic_id:", body.GetTopic().GetId()), "topic"
	case interface{ GetNode() uint64 }:
		if body.GetNode() != 0 {
			return fmt.Sprint("node:", body.GetNode()), "node"
		}
	}
	return "cluster", ""
}

// details returns the fields of a message that may be logged.
func (r renderer) details(m protoreflect.Message) (attrs []slog.Attr) {
	for _, f := range shownFields(m) {
		var value any
		switch v := m.Get(f); {
		case f.IsList() || f.Message() != nil || f.Enum() != nil:
			value = r.field(f, v)
		case f.Kind() == protoreflect.StringKind:
			value = clip(v.String())
		default:
			value = v.Interface()
		}
		attrs = append(attrs, slog.Any(string(f.Name()), value))
	}
	return attrs
}

// shownFields returns the fields that a message has set, and those whose 0 has a meaning.
func shownFields(m protoreflect.Message) (shown []protoreflect.FieldDescriptor) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		switch name := f.Name(); {
		case f.Kind() == protoreflect.BytesKind:
		case name == "shard", name == "kafka", name == "token": // these tell a reader nothing
		case m.Has(f), name == "partition", name == "before":
			shown = append(shown, f)
		}
	}
	return shown
}

func (r renderer) field(f protoreflect.FieldDescriptor, v protoreflect.Value) string {
	if !f.IsList() {
		return r.value(f, v)
	}
	var elements []string
	list, size := v.List(), 0
	for i := range list.Len() {
		if size > maxList {
			elements = append(elements, fmt.Sprintf("... (%d more)", list.Len()-i))
			break
		}
		elements = append(elements, r.value(f, list.Get(i)))
		size += len(elements[i]) + 1
	}
	return "[" + strings.Join(elements, " ") + "]"
}

func (r renderer) value(f protoreflect.FieldDescriptor, v protoreflect.Value) string {
	switch {
	case f.Message() != nil:
		return r.message(v.Message())
	case f.Enum() != nil:
		if known := f.Enum().Values().ByNumber(v.Enum()); known != nil {
			return string(known.Name())
		}
	}
	return word(v.String())
}

func (r renderer) message(m protoreflect.Message) string {
	switch m := m.Interface().(type) {
	case *api.TopicConfig:
		if !r.values {
			return word(m.GetName())
		}
		return word(m.GetName()) + "=" + word(m.GetValue())
	case *api.GroupPartition:
		return fmt.Sprintf("%s/%d", word(cmp.Or(m.GetTopic(), fmt.Sprint("topic_id:", m.GetTopicId()))), m.GetPartition())
	case *api.GroupOffset: // without its metadata, which is the data of an application
		return fmt.Sprintf("%s=%d", r.message(m.GetPartition().ProtoReflect()), m.GetOffset())
	}
	var fields []string
	for _, f := range shownFields(m) {
		fields = append(fields, string(f.Name())+"="+r.field(f, m.Get(f)))
	}
	return "{" + strings.Join(fields, " ") + "}"
}

// word quotes a text that could be mistaken for several, or for the syntax around it.
func word(text string) string {
	text = clip(text)
	quoted := strconv.Quote(text)
	if text == "" || strings.ContainsAny(text, " =[]{}") || len(quoted) != len(text)+2 {
		return quoted
	}
	return text
}
