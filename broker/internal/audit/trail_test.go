package audit

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
)

func TestEveryKindIsClassified(t *testing.T) {
	for _, kind := range api.RequestKinds() {
		if kinds[kind] == nil {
			t.Errorf("kinds.go does not say whether %s is an administrative change", kind)
		}
	}
	for kind := range maps.Keys(kinds) {
		if !slices.Contains(api.RequestKinds(), kind) {
			t.Errorf("api.proto has no request %s", kind)
		}
	}
}

// filled returns a request of a kind with every field set. Each field of bytes is a secret.
func filled(kind, text string) *api.Request {
	q := &api.Request{Id: 7, ClientId: text}
	m := q.ProtoReflect()
	fill(m.Mutable(m.Descriptor().Fields().ByName(protoreflect.Name(kind))).Message(), text)
	return q
}

func fill(m protoreflect.Message, text string) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		var v protoreflect.Value
		if f.IsList() {
			v = m.Mutable(f).List().NewElement()
		} else {
			v = m.NewField(f)
		}
		switch f.Kind() {
		case protoreflect.MessageKind:
			fill(v.Message(), text)
		case protoreflect.StringKind:
			v = protoreflect.ValueOfString(text)
		case protoreflect.BytesKind:
			v = protoreflect.ValueOfBytes([]byte("secret"))
		}
		if f.IsList() {
			m.Mutable(f).List().Append(v)
		} else {
			m.Set(f, v)
		}
	}
}

// A request that the ACLs keep for administrators must not be classified as everyday work.
func TestWhatNeedsAnAdministratorIsLogged(t *testing.T) {
	changing := []api.Acl_Operation{api.Acl_CREATE, api.Acl_DELETE, api.Acl_ALTER, api.Acl_ALTER_CONFIGS}
	for _, kind := range api.RequestKinds() {
		q := filled(kind, "x")
		missing, _ := access.Check(q, func(access.Need) bool { return false })
		if slices.Contains(changing, missing.Operation) && !isAdministrative(q) {
			t.Errorf("%s needs %v, and has no line", kind, missing.Operation)
		}
	}
}

func TestEveryChangeIsOneLineOfTextWithoutSecrets(t *testing.T) {
	inBubble(t, func(t *testing.T, l *Log, out *page) {
		for _, kind := range api.RequestKinds() {
			q := filled(kind, "a\n\x1b\u009b\u202e\xff\" outcome=b")
			if !isAdministrative(q) {
				continue
			}
			l.Follow(Source{}, nil).Allowed("alice", q)
			r := api.NewResponse(&api.InitTransactorResponse{Epoch: 1}) // all other kinds ignore the body
			r.Id = q.Id
			l.Answered(r)
			lines := out.take()
			if len(lines) != 1 || !strings.HasPrefix(lines[0], "event=admin outcome=ok principal=alice action="+actionOf(q)+" resource=") {
				t.Fatalf("%s: %q", kind, lines)
			}
			isOdd := func(r rune) bool { return r < ' ' || r > '~' }
			if line := lines[0]; strings.ContainsFunc(line, isOdd) || strings.Contains(line, "secret") || strings.Contains(line, "115 101") {
				t.Errorf("%s: %+q", kind, line)
			}
		}
	})
}

func deletion() *api.Request {
	q := api.NewRequest(&api.DeleteTopicRequest{Topic: &api.TopicRef{Name: "t"}})
	q.Id = 7
	return q
}

func answer(l *Log, q *api.Request, code api.Code) *api.Response {
	r := &api.Response{Id: q.Id}
	if code != api.Code_OK {
		r.Error = api.Errorf(code, "it quotes a secret")
	}
	l.Answered(r)
	return r
}

func deleted(outcome, code string) string {
	line := "event=admin outcome=" + outcome + " principal=alice action=delete_topic resource=topic:t request=delete_topic"
	if code != "" {
		line += " error=" + code
	}
	return line
}

func TestOutcomes(t *testing.T) {
	inBubble(t, func(t *testing.T, l *Log, out *page) {
		trail := l.Follow(Source{}, nil)
		for code, want := range map[api.Code][]string{
			api.Code_OK:                         {deleted("ok", "")},
			api.Code_UNKNOWN_TOPIC_OR_PARTITION: {deleted("failed", "UNKNOWN_TOPIC_OR_PARTITION")},
			api.Code_LEADERSHIP_LOST:            {deleted("unknown", "LEADERSHIP_LOST")},
			api.Code_NOT_LEADER:                 nil,
		} {
			q := deletion()
			trail.Allowed("alice", q)
			// The error of another request with the same id is not the outcome.
			answer(l, deletion(), api.Code_INVALID_REQUEST)
			if r := answer(l, q, code); r.Id != 7 {
				t.Errorf("the client gets the id %d", r.Id)
			}
			out.want(t, want...)
		}

		late, unanswered := deletion(), deletion()
		trail.Allowed("alice", late)
		trail.Allowed("alice", unanswered)
		trail.Close()
		time.Sleep(orphanTime / 2)
		answer(l, late, api.Code_OK)
		out.want(t, deleted("ok", ""))
		time.Sleep(orphanTime)
		out.want(t, deleted("unknown", ""))
		if l.pending.bytes != 0 || l.pending.count.Load() != 0 {
			t.Errorf("%d bytes are left", l.pending.bytes)
		}
	})
}

func TestRetriesOfTheGatewayAreOneLine(t *testing.T) {
	inBubble(t, func(t *testing.T, l *Log, out *page) {
		trail := l.Follow(Source{}, func(uint64) Origin { return Origin{Request: "delete_topic"} })
		for _, test := range []struct {
			answers []api.Code
			want    string
		}{
			{[]api.Code{api.Code_NOT_LEADER, api.Code_LEADERSHIP_LOST, api.Code_OK}, deleted("ok", "")},
			{[]api.Code{api.Code_NOT_LEADER, api.Code_NOT_LEADER}, deleted("failed", "NOT_LEADER")},
			{[]api.Code{api.Code_TIMED_OUT, api.Code_NOT_LEADER}, deleted("unknown", "NOT_LEADER")},
			{[]api.Code{api.Code_NOT_READY, api.Code_INVALID_REQUEST}, deleted("failed", "INVALID_REQUEST")},
		} {
			body := deletion().Body
			for _, code := range test.answers {
				q := &api.Request{Body: body, Relay: true}
				trail.Allowed("alice", q)
				answer(l, q, code)
				time.Sleep(200 * time.Millisecond)
			}
			time.Sleep(retryTime + tickTime)
			out.want(t, test.want)
		}
		if l.pending.bytes != 0 {
			t.Errorf("%d bytes are left", l.pending.bytes)
		}
	})
}

func TestUnansweredChangesTakeBoundedMemory(t *testing.T) {
	inBubble(t, func(t *testing.T, l *Log, out *page) {
		trail := l.Follow(Source{}, nil)
		for l.Counts(Admin).Written == 0 {
			for range 1000 {
				trail.Allowed("alice", deletion())
			}
			if lines := out.take(); len(lines) > 0 && lines[0] != deleted("unknown", "") {
				t.Fatal(lines[0])
			}
			if l.pending.bytes > maxPendingBytes {
				t.Fatalf("%d bytes wait", l.pending.bytes)
			}
		}
	})
}

func TestResetsAreToldFromProgress(t *testing.T) {
	inBubble(t, func(t *testing.T, l *Log, out *page) {
		trail := l.Follow(Source{}, nil)
		for i, step := range []struct {
			member string
			epoch  int32
			pause  time.Duration
			offset int64
			code   api.Code
			logged bool
		}{
			{member: "m", offset: 1},
			{member: "m", epoch: -1, offset: 7, logged: true},
			{offset: 5, code: api.Code_UNKNOWN_MEMBER, logged: true},
			{offset: 5, logged: true},
			{offset: 5, logged: true},
			{offset: 6, logged: true},
			{offset: 6, code: api.Code_UNKNOWN_MEMBER, logged: true},
			{offset: 6, logged: true},
			{offset: 6, logged: true},
			{offset: 6},
			{offset: 9, pause: runPause},
			{offset: 8, logged: true},
			{offset: 9, logged: true},
			{offset: 9, logged: true},
			{offset: 9, logged: true},
			{offset: 9, logged: true},
			{offset: 9},
			{offset: 20, pause: runPause + 1, logged: true},
		} {
			time.Sleep(step.pause)
			offset := &api.GroupOffset{Partition: &api.GroupPartition{Topic: "t", TopicId: 1}, Offset: step.offset, Metadata: "secret"}
			q := api.NewRequest(&api.CommitOffsetsRequest{Group: "g", Kafka: &api.KafkaMember{Id: step.member, Generation: step.epoch}, Offsets: []*api.GroupOffset{offset}})
			trail.Allowed("alice", q)
			answer(l, q, step.code)
			if lines := out.take(); (len(lines) > 0) != step.logged || strings.Contains(strings.Join(lines, ""), "secret") {
				t.Errorf("step %d: %q", i, lines)
			}
		}
	})
}

func TestRemovalsAreToldFromLeaves(t *testing.T) {
	const uuid = "-01234567-89ab-cdef-0123-456789abcdef"
	inBubble(t, func(t *testing.T, l *Log, out *page) {
		for i, test := range []struct {
			sender  string
			members []*api.KafkaMember
			logged  bool
		}{
			{"app", []*api.KafkaMember{{Id: "app" + uuid}}, false},
			{"", []*api.KafkaMember{{Id: uuid}}, false},
			{strings.Repeat("x", 300), []*api.KafkaMember{{Id: strings.Repeat("x", 249) + uuid}}, false},
			{"app", []*api.KafkaMember{{Id: "pod" + uuid, Instance: "pod"}}, false},
			{"app-tool", []*api.KafkaMember{{Id: "app" + uuid}}, true},
			{"tool", []*api.KafkaMember{{Id: uuid}}, true},
			{"tool", []*api.KafkaMember{{Id: "short"}}, true},
			{"app", []*api.KafkaMember{{Instance: "pod"}}, true},
			{"app", []*api.KafkaMember{{Id: "app" + uuid}, {Id: "app" + uuid}}, true},
		} {
			q := api.NewRequest(&api.RemoveMembersRequest{Group: "g", Members: test.members})
			l.Follow(Source{}, func(uint64) Origin { return Origin{ClientID: test.sender} }).Allowed("alice", q)
			answer(l, q, api.Code_OK)
			if lines := out.take(); (len(lines) > 0) != test.logged {
				t.Errorf("row %d: %q", i, lines)
			}
		}
	})
}

func TestOversizedRequestsHaveShortLines(t *testing.T) {
	inBubble(t, func(t *testing.T, l *Log, out *page) {
		trail := l.Follow(Source{}, nil)
		q := api.NewRequest(&api.CreateAclsRequest{Acls: slices.Repeat([]*api.Acl{{Name: strings.Repeat("x", 200)}}, 10_000)})
		trail.Allowed("alice", q)
		answer(l, q, api.Code_INVALID_REQUEST)
		if lines := out.take(); len(lines) != maxItems || !strings.Contains(lines[0], "outcome=failed") {
			t.Errorf("%d lines, such as %q", len(lines), lines[0])
		}

		q = api.NewRequest(&api.DeleteGroupRequest{Group: strings.Repeat("x", 5000)})
		trail.Allowed("alice", q)
		answer(l, q, api.Code_INVALID_REQUEST)
		if line := out.take()[0]; !strings.Contains(line, "x... (5006 bytes)") {
			t.Error(line)
		}
	})
}

func TestProducesAndFetchesCostNoAllocation(t *testing.T) {
	l := start(&page{}, &page{})
	defer l.Close()
	trail := l.Follow(Source{}, func(uint64) Origin { panic("the gateway is asked") })
	l.Follow(Source{}, nil).Allowed("alice", deletion()) // so that each answer is looked up
	for _, body := range []api.RequestBody{&api.ProduceRequest{}, &api.FetchRequest{}, &api.AwaitRecordsRequest{}, &api.AcquireRequest{}} {
		q, r := api.NewRequest(body), &api.Response{}
		serve := func() {
			trail.Allowed("alice", q)
			l.Answered(r)
			trail.Filtered("alice", r, r)
		}
		if n := testing.AllocsPerRun(100, serve); n != 0 {
			t.Errorf("%s: %v allocations", q.Kind(), n)
		}
	}
}
