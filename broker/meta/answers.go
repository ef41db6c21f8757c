package meta

import (
	"cmp"
	"crypto/sha256"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
)

// Bounds of the recorded answers. Above either, the oldest answers are forgotten. The newest always
// stays.
const (
	MaxAnswers = 16384
	// maxResultBytes limits the sum of the results. Only a list of deleted ACLs is long.
	maxResultBytes = 1 << 20
)

// answers holds the answers to the latest requests with an idempotency token. A client repeats such
// a request when it has lost the answer. The repetition gets the recorded answer, and has no effect.
type answers struct {
	// order lists the values of byKey, the oldest first.
	order []*answer
	byKey map[requestKey]*answer
	// resultBytes is the length of all results.
	resultBytes int
}

// requestKey is a hash of a request's token and body. The body counts, because a client may change
// it after a refusal, for example to name the id of a re-created topic.
type requestKey [16]byte

// answer is a response in the form in which it is saved. That form is not protobuf's, which may
// differ between releases.
type answer struct {
	key  requestKey
	code api.Code
	// result holds the fields of a response without an error.
	result []byte
	// message is the text of an error. It is not saved, because releases may word it differently,
	// and all replicas must save the same bytes.
	message string
}

// Answer returns the recorded answer to a request, or nil. The answer is final on every replica, so
// a node gives it without a proposal, and before any check that may fail by now.
func (s *State) Answer(request *api.Request) *api.Response {
	if !hasToken(request) || check(request) != nil {
		return nil
	}
	if a := s.answers.byKey[keyOf(request)]; a != nil {
		return a.response(request)
	}
	return nil
}

// applyOnce carries out a command, unless it repeats a request whose answer is recorded.
func (s *State) applyOnce(c decoded) *api.Response {
	if first := s.Answer(c.request); first != nil {
		return first
	}
	response := s.apply(c)
	// A retriable error is not recorded, because the retry must be decided anew.
	if hasToken(c.request) && !response.GetError().GetCode().Retriable() {
		s.answers.add(answerOf(keyOf(c.request), response))
		response.Recorded = true
	}
	return response
}

// hasToken reports whether a request has an idempotency token that counts. Requests of nodes are
// repeatable by themselves. Those of producers are so many that they would displace all others.
func hasToken(request *api.Request) bool {
	switch request.GetBody().(type) {
	case *api.Request_InitProducer, *api.Request_Join, *api.Request_UpdateNode, *api.Request_ReplicaChanged, *api.Request_EndRecovery:
		return false
	}
	return len(request.GetIdempotencyToken()) > 0
}

// checkToken refuses a token of the wrong size, and one that the log cannot hold yet.
func checkToken(level api.Level, request *api.Request) *api.Error {
	switch size := len(request.GetIdempotencyToken()); {
	case !hasToken(request):
	case size != api.IdempotencyTokenBytes:
		return api.Errorf(api.Code_INVALID_REQUEST, "an idempotency token has %d bytes, not %d", api.IdempotencyTokenBytes, size)
	case level < api.IdempotencyLevel:
		// The client may have heard of the level from a node that applied it before this leader.
		return api.Errorf(api.Code_NOT_READY, "an idempotency token needs cluster level %d, and this node is at %d; retry after a pause, or send no token",
			api.IdempotencyLevel, level)
	}
	return nil
}

func keyOf(request *api.Request) requestKey {
	kind, b := appendFields(codec.AppendBytes(nil, request.GetIdempotencyToken()), api.IdempotencyLevel, request)
	sum := sha256.Sum256(append(b, kind))
	return requestKey(sum[:])
}

func answerOf(key requestKey, r *api.Response) *answer {
	a := &answer{key: key, code: r.GetError().GetCode(), message: r.GetError().GetMessage()}
	switch body := r.Body.(type) {
	case *api.Response_CreateTopic:
		a.result = codec.AppendUvarint(nil, body.CreateTopic.GetId())
	case *api.Response_DeleteAcls:
		a.result = appendRules(nil, rulesOf(body.DeleteAcls.GetDeleted()))
	}
	return a
}

// response rebuilds the response to a request from its recorded answer.
func (a *answer) response(request *api.Request) *api.Response {
	if a.code != api.Code_OK {
		return &api.Response{Recorded: true, Error: &api.Error{Code: a.code, Message: cmp.Or(a.message, api.Traits[a.code].Meaning)}}
	}
	r := api.NewResponse(fields{codec.NewReader(a.result)}.result(request))
	r.Recorded = true
	return r
}

// result reads the fields of the response to a request.
func (r fields) result(request *api.Request) api.ResponseBody {
	switch request.Body.(type) {
	case *api.Request_CreateTopic:
		return &api.CreateTopicResponse{Id: r.Uvarint()}
	case *api.Request_DeleteTopic:
		return &api.DeleteTopicResponse{}
	case *api.Request_AlterTopic:
		return &api.AlterTopicResponse{}
	case *api.Request_AlterGroupConfigs:
		return &api.AlterGroupConfigsResponse{}
	case *api.Request_AlterSettings:
		return &api.AlterSettingsResponse{}
	case *api.Request_AddPartitions:
		return &api.AddPartitionsResponse{}
	case *api.Request_MoveReplica:
		return &api.MoveReplicaResponse{}
	case *api.Request_Reassign:
		return &api.ReassignResponse{}
	case *api.Request_ElectLeader:
		return &api.ElectLeaderResponse{}
	case *api.Request_RemoveNode:
		return &api.RemoveNodeResponse{}
	case *api.Request_DemoteNode:
		return &api.DemoteNodeResponse{}
	case *api.Request_DrainNode:
		return &api.DrainNodeResponse{}
	case *api.Request_RecoverPartition:
		return &api.RecoverPartitionResponse{}
	case *api.Request_AlterQuotas:
		return &api.AlterQuotasResponse{}
	case *api.Request_PutUser:
		return &api.PutUserResponse{}
	case *api.Request_AlterCredential:
		return &api.AlterCredentialResponse{}
	case *api.Request_DeleteUser:
		return &api.DeleteUserResponse{}
	case *api.Request_CreateAcls:
		return &api.CreateAclsResponse{}
	case *api.Request_DeleteAcls:
		return &api.DeleteAclsResponse{Deleted: acls(r.rules())}
	}
	panic("meta: hasToken let another request through")
}

// add records an answer whose key is new, and forgets the oldest ones that no longer fit.
func (t *answers) add(a *answer) {
	t.order = append(t.order, a)
	t.byKey[a.key] = a
	t.resultBytes += len(a.result)
	for len(t.order) > MaxAnswers || t.resultBytes > maxResultBytes && len(t.order) > 1 {
		oldest := t.order[0]
		t.order[0], t.order = nil, t.order[1:]
		delete(t.byKey, oldest.key)
		t.resultBytes -= len(oldest.result)
	}
}

// append appends the answers to a state that is saved at the given cluster level.
func (t *answers) append(b []byte, level api.Level) []byte {
	if level < api.IdempotencyLevel {
		return b
	}
	b = codec.AppendUvarint(b, uint64(len(t.order)))
	for _, a := range t.order {
		b = codec.AppendUvarint(codec.AppendBytes(b, a.key[:]), uint64(a.code))
		b = codec.AppendBytes(b, a.result)
	}
	return b
}

func (r *loader) readAnswers(t *answers) {
	const leastBytes = 3 + len(requestKey{})
	if r.state.level < api.IdempotencyLevel {
		return
	}
	n := r.Count(leastBytes)
	for range n {
		key := r.Bytes()
		a := &answer{code: api.Code(fields{r.Reader}.int32()), result: []byte(r.String())}
		copy(a.key[:], key)
		r.need(len(key) == len(a.key) && t.byKey[a.key] == nil && a.code >= 0)
		if r.bad {
			return
		}
		t.add(a)
	}
	r.need(len(t.order) == n)
}
