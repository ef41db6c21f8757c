package kafka

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// filledRequests returns each request in each served version, with something in every field.
func filledRequests() (list []kmsg.Request) {
	for key := range kmsg.Key(kmsg.MaxKey) {
		s, ok := served[key]
		for version := s.lowest; ok && version <= s.highest; version++ {
			q := key.Request()
			fill(reflect.ValueOf(q).Elem())
			q.SetVersion(version)
			list = append(list, q)
		}
	}
	return list
}

func fill(v reflect.Value) {
	switch kind := v.Kind(); {
	case !v.CanSet():
	case v.CanInt():
		v.SetInt(1)
	case kind == reflect.String:
		v.SetString("orders")
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		fill(v.Index(0))
		fill(v.Index(1))
	case kind == reflect.Struct:
		for i := range v.NumField() {
			fill(v.Field(i))
		}
	}
}

func TestLayoutsEndWhereRequestsEnd(t *testing.T) {
	for _, q := range filledRequests() {
		s := scanner{rest: q.AppendTo(nil), version: q.GetVersion(), flexible: q.IsFlexible()}
		if s.fields(layouts[kmsg.Key(q.Key())]); s.err != nil || len(s.rest) > 0 {
			t.Errorf("%T v%d: %d bytes are left: %v", q, q.GetVersion(), len(s.rest), s.err)
		}
	}
}

func TestEveryVersionIsAnswered(t *testing.T) {
	c := newTestCluster(t)
	c.createTopic("orders", 2)
	for _, q := range filledRequests() {
		roundTrip[kmsg.Response](c.connect(2, Config{}), q)
	}
}
