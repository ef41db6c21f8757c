package session

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
)

func annWith(t *testing.T, password string) []access.User {
	credential, err := access.ScramSHA256.Derive(password, strings.Repeat("s", access.SaltBytes), 4096)
	if err != nil {
		t.Fatal(err)
	}
	return []access.User{{Name: "ann", Credential: credential}}
}

func identify(g *Gate, login string) (*Caller, *api.Error) {
	return g.Identify(Client{Secure: true, Trust: func() {}}, "Basic "+base64.StdEncoding.EncodeToString([]byte(login)))
}

// Only the check of a password needs a place among the strangers. So a full gate shows which logins get one.
func TestProvenPasswordIsNotCheckedAgain(t *testing.T) {
	g := gateOf(&access.View{Users: annWith(t, "old"), Decoy: decoySecret})
	want := func(login string, code api.Code) {
		t.Helper()
		if _, err := identify(g, login); err.GetCode() != code {
			t.Errorf("%s: got %v, want %v", login, err, code)
		}
	}
	want("ann:wrong", api.Code_SASL_AUTHENTICATION_FAILED)
	want("ann:old", api.Code_OK)

	g.Strangers.Limit = 0
	want("ann:old", api.Code_OK)
	want("ann:wrong", api.Code_OVERLOADED)
	changed := &access.View{Users: annWith(t, "new"), Decoy: decoySecret}
	g.View = func() *access.View { return changed }
	want("ann:old", api.Code_OVERLOADED)
}

// A node that lags behind neither refuses a new user nor denies a new permission.
func TestCallerWaitsForTheLatestACLs(t *testing.T) {
	users := annWith(t, "word")
	views := []*access.View{
		{Decoy: decoySecret},
		{Decoy: decoySecret, Users: users},
		{Decoy: decoySecret, Users: users, Rules: []access.Rule{allow("ann", api.Acl_WRITE, "orders")}},
	}
	g := gateOf(nil)
	g.View = func() *access.View { return views[0] }
	g.Confirm = func() *api.Error {
		if len(views) == 1 {
			return api.Errorf(api.Code_META_UNAVAILABLE, "no leader")
		}
		views = views[1:]
		return nil
	}
	write := func(topic string) access.Need {
		return access.Need{Operation: api.Acl_WRITE, Resource: api.Acl_TOPIC, Name: topic}
	}

	c, err := identify(g, "ann:word")
	if err != nil || !c.May(write("orders")) || c.May(write("bills")) || c.Unsure() != nil {
		t.Fatalf("the first request gets %+v, %v", c, err)
	}
	c, err = identify(g, "ann:word")
	if err != nil || c.May(write("bills")) || c.Unsure() == nil {
		t.Errorf("without a leader, a request gets %+v, %v", c, err)
	}
}
