package kafka

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Kafka's numbers of the SCRAM mechanisms.
const (
	scramSHA256 int8 = 1
	scramSHA512 int8 = 2
)

// describeCredentials lists the mechanisms of the named users, or of all if none is named.
func describeCredentials(x *exchange, q *kmsg.DescribeUserSCRAMCredentialsRequest, out *kmsg.DescribeUserSCRAMCredentialsResponse) {
	var names []string
	times := make(map[string]int)
	for _, u := range q.Users {
		names = append(names, u.Name)
		times[u.Name]++
	}
	x.retry(&api.DescribeUsersRequest{}, func(r *api.Response) {
		out.ErrorCode, out.ErrorMessage = errorCode(r.GetError()), errorMessage(r.GetError())
		users := make(map[string]*api.UserInfo)
		for _, u := range r.GetDescribeUsers().GetUsers() {
			if users[u.Name] = u; len(q.Users) == 0 {
				names = append(names, u.Name)
			}
		}
		for _, name := range distinct(names) {
			result := kmsg.DescribeUserSCRAMCredentialsResponseResult{User: name}
			switch {
			case out.ErrorCode != codeNone:
				result.User, result.ErrorCode = "", out.ErrorCode // as Kafka does
			case times[name] > 1:
				result.ErrorCode, result.ErrorMessage = codeDuplicateResource, new("the request names the user more than once")
			case users[name] == nil:
				result.ErrorCode, result.ErrorMessage = codeResourceNotFound, new("there is no such user")
			default:
				result.CredentialInfos = credentialsOf(users[name])
			}
			out.Results = append(out.Results, result)
		}
	})
}

type credentialInfo = kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo

func credentialsOf(u *api.UserInfo) []credentialInfo {
	both := []credentialInfo{{Mechanism: scramSHA256, Iterations: u.Iterations}, {Mechanism: scramSHA512, Iterations: u.IterationsSha512}}
	return slices.DeleteFunc(both, func(c credentialInfo) bool { return c.Iterations == 0 })
}
