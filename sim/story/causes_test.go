package story_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/saved"
	"github.com/reprise-mq/reprise/sim/story"
)

// causes maps the name of a saved run in ../page/testdata to the phrases that its story must
// contain, in this order.
var causes = map[string][]string{
	"duplicate": {
		"Faults that are needed:", "n1: crash", "What led there:", "moves from offset 0 to 1",
		"again to n2, sequence 0 of producer 1", "moves from offset 1 to 2",
	},
	"two-owners": {
		"member 4 (m4)", "No fault is needed.", "grants log/3 to m2; m4 has not given it up",
		"as a consequence: at 5003 ms panic",
	},
	"stale-read": {
		"shrinking may remove some", "but not from clients", "having heard from no other node",
		"leader in term 2", "but n3 leads in term 3", "fetch.(*Partition).Fetch",
	},
	"lost-topic":        {"WRONG_CLUSTER", "c1 sends second1: metadata", "(second1 answered)"},
	"mark-not-durable":  {"n1 writes 131 bytes to segment 1 of meta", "n1 has synced 131 bytes"},
	"live-replay":       {"cluster of 1 node is", "n1 starts again"},
	"damage-left":       {"the end of 1 segment)", "is cut short", "has restored a damaged segment of log/2"},
	"stale-address":     {"n1 now takes 10.0.1.3:9092 for the address of n3"},
	"brought-back":      {"the 6 of 20", "log/0: move", "What led there:"},
	"commit-phantom":    {">", "begins to read log/0 at offset 1"},
	"wrong-time-offset": {"looked for time stamp 17"},
}

func TestCauses(t *testing.T) { checkCauses(t, filepath.Join("..", "page", "testdata"), causes) }

// A story shows the event that decided the failure, or says that it never came.
func TestDecidingEvents(t *testing.T) {
	checkCauses(t, "testdata", map[string][]string{
		"second-cluster":  {"second1 receives from n3, a node of the first cluster"},
		"recreated-topic": {"own-4-1.2 the second", "for own-4-1.2/0", "asked its client for own-4-1.1/0", "carried its offset"},
		"forgotten-term":  {"a run ends by cutting the power", "opens its replica 2 of roaming.1/3 in term 1"},
		"no-hand-over":    {"never tells another replica to take over", "n2's state leaves it follower"},
		"deleted-voter":   {"already recorded replica 1 as", "without waiting for a report", "its replica 1 still counts as a voter"},
		"late-commit":     {"the committed log has", "n2 steps down", ">", "afterwards record c2.3 is committed"},
	})
}

func checkCauses(t *testing.T, folder string, causes map[string][]string) {
	t.Helper()
	for name, parts := range causes {
		data, err := os.ReadFile(filepath.Join(folder, name+saved.Suffix))
		if err != nil {
			t.Fatal(err)
		}
		p, r, err := saved.Read(bytes.NewReader(data))
		if err != nil {
			t.Fatal(err)
		}
		var text strings.Builder
		if err := story.Tell(p, r).Write(&text); err != nil {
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

// A recorded response refers to its request, and to the call stack that sent the response.
func TestOriginOfResponse(t *testing.T) {
	_, result := recordRun(t)
	r := result.Recording
	response := &r.Events[slices.IndexFunc(r.Events, func(e recording.Event) bool { return e.Text == "produce answered" })]
	request := &r.Events[slices.IndexFunc(r.Events, func(e recording.Event) bool { return e.Message == response.Answers })]
	if request.Text != "produce" || request.Host != response.Peer {
		t.Errorf("%+v answers %+v", response, request)
	}
	if code := r.CodeOf(response); len(code) == 0 || !strings.Contains(code[0], "(broker/") {
		t.Errorf("the response comes from %q", code)
	}
}
