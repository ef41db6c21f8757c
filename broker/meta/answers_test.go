package meta

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"google.golang.org/protobuf/proto"
)

// recording returns the state of a new cluster at the level of idempotency tokens.
func recording(t *testing.T) *State {
	s := founded(t)
	s.Apply(s.EncodeRaise(Tag{}, 0, api.IdempotencyLevel))
	return s
}

func withToken(n int, request *api.Request) *api.Request {
	request.IdempotencyToken = fmt.Appendf(nil, "%016d", n)
	return request
}

func send(t *testing.T, s *State, request *api.Request) *api.Response {
	t.Helper()
	return s.Apply(encodeAt(t, s.Level(), 0, request)).Response
}

// Each request is repeated at once, and again after all others and a restart.
func TestRepetitionGetsTheFirstAnswer(t *testing.T) {
	s := recording(t)
	var requests []*api.Request
	var first []*api.Response
	repeat := func(i int) {
		before := s.Save()
		if again := send(t, s, requests[i]); !proto.Equal(again, first[i]) || !again.Recorded || !bytes.Equal(s.Save(), before) {
			t.Errorf("%v is answered %v, and then %v, or changes the state", requests[i], first[i], again)
		}
	}
	for i, request := range everyKind() {
		if j := request.GetJoin(); j != nil {
			j.Level = uint64(s.Level())
		}
		response := send(t, s, withToken(i, request))
		if response.Error != nil || response.Recorded != hasToken(request) {
			t.Fatalf("%v: %v", request, response)
		}
		if response.Recorded {
			requests, first = append(requests, request), append(first, response)
			repeat(len(first) - 1)
		}
	}
	s = restarted(t, s)
	for i := range requests {
		repeat(i)
	}
}

// A late copy of a refused request stays refused, although it could succeed by now.
func TestRefusalIsFinal(t *testing.T) {
	s := recording(t)
	send(t, s, putUser("bob", 1, true))
	late := withToken(1, putUser("bob", 2, true))
	first := send(t, s, late)
	send(t, s, deleteUser("bob"))
	if again := send(t, s, late); first.GetError().GetCode() != api.Code_USER_ALREADY_EXISTS || !proto.Equal(again, first) {
		t.Errorf("%v, and then %v", first, again)
	}
	if e := send(t, restarted(t, s), late).GetError(); e.GetCode() != api.Code_USER_ALREADY_EXISTS || e.Message == "" {
		t.Errorf("after a restart: %v", e)
	}
	if other := send(t, s, withToken(1, putUser("eve", 2, true))); other.Error != nil {
		t.Errorf("another request with the same token: %v", other)
	}
}

func TestAnswersAreBounded(t *testing.T) {
	s := recording(t)
	for i := range MaxAnswers + 1 {
		send(t, s, withToken(i, deleteUser("bob")))
	}
	s = restarted(t, s)
	if s.Answer(withToken(0, deleteUser("bob"))) != nil || s.Answer(withToken(1, deleteUser("bob"))) == nil {
		t.Error("the oldest answer, and no other, must be forgotten")
	}
	var long []*api.Acl
	for i := range access.MaxAtOnce {
		long = append(long, acl("User:bob", fmt.Sprint(strings.Repeat("t", 200), i)))
	}
	for i := range 100 {
		send(t, s, createAcls(long...))
		send(t, s, withToken(i, deleteAcls(&api.Acl{Principal: "User:bob"})))
	}
	if size := len(restarted(t, s).Save()); size < maxResultBytes/2 || size > maxResultBytes+4096 {
		t.Errorf("the state has %d bytes", size)
	}
}

func TestTokenIsChecked(t *testing.T) {
	request := withToken(1, removeNode(2))
	if _, err := Encode(api.IdempotencyLevel-1, Tag{}, 0, request); err.GetCode() != api.Code_NOT_READY {
		t.Errorf("below its level: %v", err)
	}
	if out := founded(t).Apply(encodeAt(t, api.IdempotencyLevel, 0, request)); !out.Above {
		t.Errorf("applied below its level: %+v", out)
	}
	request.IdempotencyToken = []byte("short")
	if _, err := Encode(api.IdempotencyLevel, Tag{}, 0, request); err.GetCode() != api.Code_INVALID_REQUEST {
		t.Errorf("a short token: %v", err)
	}
}

// These bytes are in the logs of existing clusters, so a change here is a change of the format.
func TestGoldenAnswers(t *testing.T) {
	s := recording(t)
	entry := encodeAt(t, s.Level(), 7, withToken(1, createTopic("t", 1, 1)))
	if got, want := hex.EncodeToString(entry), "015a030407"+"10"+strings.Repeat("30", 15)+"31"+"01"+"0174"+"01010000"+"00"; got != want {
		t.Errorf("the command is\n%s, want\n%s", got, want)
	}
	s.Apply(entry)
	got, want := hex.EncodeToString(s.Save()), "01"+"10"+"e247581c42d490c1ab2a88dfdc653a37"+"00"+"0101"
	if !strings.HasPrefix(got, "0503") || !strings.HasSuffix(got, want) {
		t.Errorf("the state is\n%s, want 0503 at its start, and at its end\n%s", got, want)
	}
}
