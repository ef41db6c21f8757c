package story_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/saved"
	"github.com/reprise-mq/reprise/sim/story"
)

// causes maps the name of a run in testdata to the phrases that its story must contain, in this order.
// Each run is an excerpt of a failure that the planted bug of that name has caused.
var causes = map[string][]string{
	"cut-before-the-journal": {
		"A node removed or overwrote a part of a segment", "group 3 is log/2", "n3 has synced record c1.97 (entry 48 of log/2)",
		"n1 writes entry 48", ">", "direct write replaced", "Call stack", "who truncates or deletes the segment",
	},
	"granted-before-given-up": {"member 4 is m4", "No fault is needed.", "last renews its session", "grants log/3 to m2; m4 has not given it up", ">"},
	"move-forgotten-half-way": {
		"A node did not join, serve or leave", "the 6 of 90", "log/0: move", "node 10 is n10 -> done", "replica 9 becomes a learner",
		"last change on n10: log/0 is learner",
	},
	"older-address-wins": {"node 2 is n2", "revision 3)", "n2 is at 10.0.2.1:9092", ">", "another address: 10.0.2.2:9092"},
	"read-without-quorum": {
		"(c5: list latest", "produce c4.71", "shrinking may remove some", "but not from clients", "n1 acknowledges record c4.71", "having heard from no other node",
		"leader in term 6", "but n1 leads in term 7", "(n3 answered)", "(broker/",
	},
	"retry-appended-again": {"moves from offset 60 to 64", "again to n1, sequence 60 of producer 1, and gets no answer", "the message is lost"},
}

// A story shows the events that decided the failure.
func TestCauses(t *testing.T) {
	for name, parts := range causes {
		var text strings.Builder
		if err := story.Tell(readRun(t, name)).Write(&text); err != nil {
			t.Fatal(err)
		}
		rest, found := text.String(), false
		for _, part := range parts {
			if _, rest, found = strings.Cut(rest, part); !found {
				t.Errorf("%q is missing, or comes too early:\n%s", part, text.String())
				break
			}
		}
	}
}

func readRun(t *testing.T, name string) (*plan.Plan, *sim.Result) {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("testdata", name+saved.Suffix))
	if err != nil {
		t.Fatal(err)
	}
	p, r, err := saved.Read(bytes.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}
	return p, r
}

// A recorded response refers to its request, and to the call stack that sent the response.
func TestOriginOfResponse(t *testing.T) {
	_, result := recordRun(t)
	r := result.Recording
	response := &r.Events[firstAck(result)]
	request := &r.Events[slices.IndexFunc(r.Events, func(e recording.Event) bool { return e.Message == response.Answers })]
	if !request.Asks(recording.Produce) || request.Host != response.Peer {
		t.Errorf("%+v answers %+v", response, request)
	}
	if code := r.CodeOf(response); len(code) == 0 || !strings.Contains(code[0], "(broker/") {
		t.Errorf("the response comes from %q", code)
	}
}
