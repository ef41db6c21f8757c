package conformance_test

import (
	"cmp"
	"encoding"
	"fmt"
	"reflect"
	"regexp"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var (
	sum      = regexp.MustCompile(`^(\$\w+)([+-]\d+)$`)
	repeated = regexp.MustCompile(`^(\w)\*(\d+)$`)
)

// request builds the step's request.
func (r *run) request() kmsg.Request {
	key, ok := requestKey(r.step.verb)
	if !ok {
		r.t.Fatalf("%s: unknown request %s", r.step.place, r.step.verb)
	}
	request := key.Request()
	request.SetVersion(r.step.version(key, r.pass))
	r.setFields(reflect.ValueOf(request).Elem(), r.step.fields)
	r.complete(request)
	return request
}

// complete fills in what scripts leave out. Mostly these are the lists that have replaced older
// fields, so that one line serves all versions.
func (r *run) complete(request kmsg.Request) {
	switch q := request.(type) {
	case *kmsg.FindCoordinatorRequest:
		q.CoordinatorKeys = append(q.CoordinatorKeys, q.CoordinatorKey)
	case *kmsg.LeaveGroupRequest:
		if q.Members == nil {
			q.Members = []kmsg.LeaveGroupRequestMember{{MemberID: q.MemberID}}
		}
	case *kmsg.DeleteTopicsRequest:
		for _, name := range q.TopicNames {
			q.Topics = append(q.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &name})
		}
	case *kmsg.OffsetFetchRequest:
		group := kmsg.OffsetFetchRequestGroup{Group: q.Group, MemberEpoch: -1}
		for _, t := range q.Topics {
			group.Topics = append(group.Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: t.Topic, Partitions: t.Partitions})
		}
		if q.Groups == nil {
			q.Groups = append(q.Groups, group)
		}
	case *kmsg.AlterUserSCRAMCredentialsRequest:
		for i := range q.Upsertions {
			r.salt(&q.Upsertions[i])
		}
	}
}

func (r *run) setFields(message reflect.Value, fields []term) {
	for _, f := range fields {
		field := findField(message, f.name)
		if !field.IsValid() {
			r.t.Fatalf("%s: %s has no field %q", r.step.place, message.Type(), f.name)
		}
		r.set(field, f)
	}
}

// findField looks for a field in a message, and then in the first element of each of its lists. It
// adds that element if the list is empty.
func findField(message reflect.Value, name string) reflect.Value {
	if field := message.FieldByName(name); field.IsValid() {
		return field
	}
	for _, list := range message.Fields() {
		if list.Kind() != reflect.Slice || list.Type().Elem().Kind() != reflect.Struct {
			continue
		}
		filled := list
		if list.Len() == 0 {
			filled = reflect.Append(list, defaultOf(list.Type().Elem()))
		}
		if field := findField(filled.Index(0), name); field.IsValid() {
			list.Set(filled)
			return field
		}
	}
	return reflect.Value{}
}

// defaultOf returns a value with the protocol's defaults.
func defaultOf(t reflect.Type) reflect.Value {
	v := reflect.New(t)
	if message, ok := v.Interface().(interface{ Default() }); ok {
		message.Default()
	}
	return v.Elem()
}

func (r *run) set(v reflect.Value, t term) {
	word := r.expand(t.word)
	switch kind := v.Kind(); {
	case word == "null":
		v.SetZero()
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		r.set(v.Elem(), t)
	case kind == reflect.Struct:
		r.setFields(v, t.items)
	case v.Type() == reflect.TypeFor[[]byte]():
		v.SetBytes(r.bytes(t))
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 0, len(t.items)))
		for i, item := range t.items {
			v.Set(reflect.Append(v, defaultOf(v.Type().Elem())))
			r.set(v.Index(i), item)
		}
	case kind == reflect.Array:
		copy(v.Bytes(), word)
	case kind == reflect.String:
		v.SetString(word)
	case kind == reflect.Bool:
		v.SetBool(word != "false")
	default:
		r.check(setNumber(v, word))
	}
}

func setNumber(v reflect.Value, word string) error {
	if v.CanFloat() {
		f, err := strconv.ParseFloat(word, 64)
		v.SetFloat(f)
		return err
	}
	n, err := strconv.ParseInt(word, 0, 64)
	if enum, ok := v.Addr().Interface().(encoding.TextUnmarshaler); ok && err != nil {
		return enum.UnmarshalText([]byte(word))
	}
	v.SetInt(n)
	return err
}

// bytes encodes a word, a record batch, or a consumer's subscription or assignment.
func (r *run) bytes(t term) []byte {
	var message interface{ AppendTo([]byte) []byte }
	switch {
	case t.items == nil:
		return []byte(r.expand(t.word))
	case t.name == "Records":
		return r.batch(t.items)
	case t.name == "Metadata":
		message = &kmsg.ConsumerMemberMetadata{}
	default:
		message = &kmsg.ConsumerMemberAssignment{}
	}
	r.setFields(reflect.ValueOf(message).Elem(), t.items)
	return message.AppendTo(nil)
}

// expand resolves @name, $variable, $variable+1 and x*100.
func (r *run) expand(word string) string {
	if m := sum.FindStringSubmatch(word); m != nil {
		var a, b int64
		_, err := fmt.Sscan(r.variables[m[1]]+" "+m[2], &a, &b)
		r.check(err)
		return strconv.FormatInt(a+b, 10)
	}
	if m := repeated.FindStringSubmatch(word); m != nil {
		count, _ := strconv.Atoi(m[2])
		return strings.Repeat(m[1], count)
	}
	if strings.HasPrefix(word, "$") {
		return r.variables[word]
	}
	return strings.ReplaceAll(word, "@", r.prefix)
}

// firstValue returns the first field of that name at any depth, or "".
func firstValue(v reflect.Value, name string) (found string) {
	switch v = reflect.Indirect(v); {
	case v.Kind() == reflect.Slice && v.Len() > 0:
		return firstValue(v.Index(0), name)
	case v.Kind() != reflect.Struct:
		return ""
	case v.FieldByName(name).IsValid():
		return plain(v.FieldByName(name))
	}
	for _, field := range v.Fields() {
		found = cmp.Or(found, firstValue(field, name))
	}
	return found
}

// plain returns a value as a variable holds it. Of a list it takes the first element.
func plain(v reflect.Value) string {
	switch v = reflect.Indirect(v); {
	case v.Kind() == reflect.Slice && v.Len() > 0:
		return plain(v.Index(0))
	case !v.IsValid() || v.Kind() == reflect.Slice:
		return ""
	case v.Kind() == reflect.Array:
		return string(v.Bytes())
	}
	return fmt.Sprint(v)
}
