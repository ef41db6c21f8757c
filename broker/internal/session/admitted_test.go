package session

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// visit is a session of ann, whom the ACLs allow everything, at a node that answers nothing by itself.
type visit struct {
	*Session
	view     access.View
	received int
	answers  []*api.Response
	// ended: the link has ended, and takes no more answers.
	ended atomic.Bool
}

func (v *visit) Receive(env.Endpoint, *api.Message, int) bool { v.received++; return true }
func (v *visit) Lost(env.Endpoint)                            {}

func newVisit(c Client, who identity, super bool) *visit {
	v := &visit{view: access.View{Users: []access.User{ann}}}
	for _, kind := range []api.Acl_Resource{api.Acl_TOPIC, api.Acl_GROUP, api.Acl_CLUSTER, api.Acl_TRANSACTIONAL_ID} {
		rule := allow("ann", api.Acl_ALL_OPERATIONS, "*")
		rule.Resource = kind
		v.view.Rules = append(v.view.Rules, rule)
	}
	g := NewGate(v)
	g.GuardBy(Guard{Required: true, Confirm: func() *api.Error { return nil }})
	g.VerifyToken = func(string) (Grant, *api.Error) {
		return Grant{Name: "ann", End: time.Now().Add(time.Minute), Revoked: new(atomic.Bool)}, nil
	}
	if super {
		g.SuperUsers = []string{"User:ann"}
	}
	c.Secure, c.Trust = true, func() {}
	c.Answer = func(r *api.Response) {
		if !v.ended.Load() {
			v.answers = append(v.answers, r)
		}
	}
	if !c.Gateway {
		c.Expire = func() { v.ended.Store(true) }
	}
	v.Session, _ = g.Open(c)
	v.apply()
	if who.user.Name == "" {
		v.Authenticate(OAuthBearer, BearerMessage("token"))
	} else {
		v.logIn(who)
	}
	return v
}

// apply makes the node apply v.view.
func (v *visit) apply() {
	view := v.view
	v.gate.View = func() *access.View { return &view }
}

// submit reports whether a request reaches the node.
func (v *visit) submit(q *api.Request) bool {
	before := v.received
	if !v.client.Gateway || v.Begin() == nil {
		v.Submit(q)
	}
	return v.received > before
}

var byToken, byPassword = identity{}, identity{principal: access.Principal{Name: "User:ann"}, user: ann}

// endings has each way in which a client loses the right to make requests.
var endings = map[string]struct {
	who identity
	end func(*visit)
}{
	"expired token":    {byToken, func(*visit) { time.Sleep(time.Minute); synctest.Wait() }},
	"withdrawn key":    {byToken, func(v *visit) { v.grant().Revoked.Store(true) }},
	"deleted user":     {byPassword, func(v *visit) { v.view.Users = nil }},
	"changed password": {byPassword, func(v *visit) { v.view.Users = []access.User{{Name: "ann", Credential: access.Decoy("new", "ann")}} }},
	"deleted ACLs":     {byPassword, func(v *visit) { v.view.Rules = nil }},
	"failed renewal": {byToken, func(v *visit) {
		v.Authenticate(OAuthBearer, []byte("malformed"))
		time.Sleep(time.Minute)
		synctest.Wait()
	}},
}

// everyKind returns an empty request of each kind that reaches the node.
func everyKind() (list []*api.Request) {
	kinds := (&api.Request{}).ProtoReflect().Descriptor().Oneofs().ByName("body").Fields()
	for i := range kinds.Len() {
		q := &api.Request{Id: 7}
		q.ProtoReflect().Mutable(kinds.Get(i))
		if q.GetSasl() == nil {
			list = append(list, q)
		}
	}
	return list
}

// recordsFor returns an answer with records, or nil if the request asks for none.
func recordsFor(q *api.Request) *api.Response {
	out := &api.FetchResponse{Batches: []byte("records")}
	switch {
	case q.GetAcquire() != nil:
		out.Acquisition = &api.Acquisition{Ranges: []*api.ShareRange{{}}}
	case q.GetFetch() == nil:
		return nil
	}
	r := api.NewResponse(out)
	r.Id = q.Id
	return r
}

func TestAdmittedRequestIsAnsweredOrHasNoEffect(t *testing.T) {
	for _, q := range everyKind() {
		admitted := false
		for how, ending := range endings {
			for _, gateway := range []bool{false, true} {
				synctest.Test(t, func(t *testing.T) {
					v := newVisit(Client{Gateway: gateway}, ending.who, how != "deleted ACLs")
					defer v.Close()
					if !v.submit(q) {
						return // not every client may make every request
					}
					admitted = true
					ending.end(v)
					v.apply()
					if fault := v.checkAnswer(q); fault != "" {
						t.Errorf("%s, %s, gateway %v: %s", q.Kind(), how, gateway, fault)
					}
				})
			}
		}
		if !admitted {
			t.Errorf("%s is never admitted, and so not tested", q.Kind())
		}
	}
}

// checkAnswer answers a request after the end of its client's rights, and says what goes wrong.
func (v *visit) checkAnswer(q *api.Request) string {
	if records := recordsFor(q); records != nil {
		sent := v.gate.Give(v.name, records, nil)
		if sent || slices.ContainsFunc(v.answers, func(r *api.Response) bool { return len(r.GetFetch().GetBatches()) > 0 }) {
			return fmt.Sprintf("the records count as sent: %v; the client gets %v", sent, v.answers)
		}
	} else {
		want := &api.Response{Id: q.Id, ClusterId: "true answer"}
		v.gate.Answer(v.name, want)
		answered := len(v.answers) == 1 && proto.Equal(v.answers[0], want)
		if !answered && q.GetAwaitRecords() == nil {
			return fmt.Sprintf("the client gets %v", v.answers)
		}
	}
	if v.client.Expire != nil && v.hasExpired() && !v.ended.Load() {
		return "the link stays open"
	}
	if v.submit(write("t")) {
		return "a later request is admitted"
	}
	return ""
}

func TestRecordsThatTheLinkCannotTakeAreNotSent(t *testing.T) {
	gone := make(chan struct{})
	close(gone)
	for why, c := range map[string]struct {
		Client
		then func(*visit)
		sent bool
	}{
		"nothing is wrong":      {Client{}, func(*visit) {}, true},
		"the token is renewed":  {Client{}, func(v *visit) { v.Authenticate(OAuthBearer, BearerMessage("next")) }, true},
		"the link has no room":  {Client{CheckRoom: func(int) *api.Error { return &api.Error{} }}, func(*visit) {}, false},
		"the link is gone":      {Client{Gone: gone}, func(*visit) {}, false},
		"the node has ended it": {Client{}, func(v *visit) { v.End(func() {}) }, false},
		"the session is closed": {Client{}, (*visit).Close, false},
	} {
		v, q := newVisit(c.Client, byToken, false), api.NewRequest(&api.AcquireRequest{})
		v.submit(q)
		c.then(v)
		if sent := v.gate.Give(v.name, recordsFor(q), nil); sent != c.sent {
			t.Errorf("%s: sent is %v", why, sent)
		}
	}
}

func TestEndingLinkWaitsForNoReadAndAdmitsNothing(t *testing.T) {
	v, produce := newVisit(Client{}, byPassword, false), write("t")
	produce.Id = 1
	v.submit(read("t"))
	v.submit(produce)
	v.End(v.client.Expire)
	if v.ended.Load() || v.submit(write("t")) {
		t.Error("the link ends before its produce is answered, or admits another")
	}
	v.gate.Answer(v.name, &api.Response{Id: produce.Id})
	if !v.ended.Load() {
		t.Error("the link waits for its fetch")
	}
}

// A request with thousands of denied topics would otherwise keep the turn for large answers for as many barriers.
func TestAKafkaRequestConfirmsItsDenialsOnce(t *testing.T) {
	v := newVisit(Client{Gateway: true}, byPassword, false)
	v.view.Rules = nil
	v.apply()
	barriers := 0
	v.gate.Confirm = func() *api.Error {
		barriers++
		if barriers == 1 {
			return api.Errorf(api.Code_META_UNAVAILABLE, "no leader")
		}
		return nil
	}
	// The first barrier fails, and so confirms nothing.
	for _, want := range []int{2, 3} {
		if err := v.Begin(); err != nil {
			t.Fatal(err)
		}
		var rejected *api.Error
		for range 100 {
			rejected, _ = v.Submit(api.NewRequest(&api.DeleteTopicRequest{Topic: &api.TopicRef{Name: "t"}}))
		}
		if rejected.GetCode() != api.Code_TOPIC_AUTHORIZATION_FAILED || barriers != want {
			t.Errorf("the last step gets %v, after %d barriers; want a denial after %d", rejected, barriers, want)
		}
	}
}
