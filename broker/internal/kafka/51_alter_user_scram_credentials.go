package kafka

import (
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var scramMechanisms = map[int8]access.Mechanism{scramSHA256: access.ScramSHA256, scramSHA512: access.ScramSHA512}

// credentialChange is a request's change of one credential.
type credentialChange struct {
	mechanism int8
	// to is nil for a deletion.
	to *kmsg.AlterUserSCRAMCredentialsRequestUpsertion
}

// alterCredentials sets and deletes credentials. As in Kafka, a request has one change for a user.
func alterCredentials(x *exchange, q *kmsg.AlterUserSCRAMCredentialsRequest, out *kmsg.AlterUserSCRAMCredentialsResponse) {
	changes := make(map[string][]credentialChange)
	for _, d := range q.Deletions {
		changes[d.Name] = append(changes[d.Name], credentialChange{mechanism: d.Mechanism})
	}
	for _, u := range q.Upsertions {
		changes[u.Name] = append(changes[u.Name], credentialChange{u.Mechanism, &u})
	}
	out.Results = make([]kmsg.AlterUserSCRAMCredentialsResponseResult, len(changes))
	x.checkCluster(api.Acl_ALTER, func(e *api.Error) {
		if len(changes) > access.MaxUsers {
			e = api.Errorf(api.Code_INVALID_REQUEST, "a cluster has at most %d users", access.MaxUsers)
		}
		for i, name := range slices.Sorted(maps.Keys(changes)) {
			result := &out.Results[i]
			switch result.User = name; {
			case e != nil:
				result.ErrorCode, result.ErrorMessage = errorCode(e), errorMessage(e)
			case len(changes[name]) > 1:
				result.ErrorCode, result.ErrorMessage = codeDuplicateResource, new("the request changes the user more than once; send one request for each mechanism")
			default:
				x.alterCredential(changes[name][0], result)
			}
		}
	})
}

func (x *exchange) alterCredential(c credentialChange, out *kmsg.AlterUserSCRAMCredentialsResponseResult) {
	m, known := scramMechanisms[c.mechanism]
	change := &api.AlterCredentialRequest{Name: out.User, Mechanism: string(m)}
	switch {
	case !known:
		out.ErrorCode, out.ErrorMessage = codeUnsupportedSASLMechanism, new("the mechanism is 1 for SCRAM-SHA-256, or 2 for SCRAM-SHA-512")
		return
	case c.to == nil:
	case len(c.to.SaltedPassword) != m.KeyBytes():
		out.ErrorCode = codeUnacceptableCredential
		out.ErrorMessage = new(fmt.Sprintf("a salted password for %s has %d bytes, not %d", m, m.KeyBytes(), len(c.to.SaltedPassword)))
		return
	default:
		// The salted password goes no further, because it is enough to log in.
		change.Credential = m.FromSalted(string(c.to.SaltedPassword), string(c.to.Salt), int(c.to.Iterations)).Message()
	}
	x.change(change, func(r *api.Response) {
		if out.ErrorCode, out.ErrorMessage = errorCode(r.GetError()), errorMessage(r.GetError()); out.ErrorCode == codeInvalidRequest {
			out.ErrorCode = codeUnacceptableCredential
		}
	})
}
