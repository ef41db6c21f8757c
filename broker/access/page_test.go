package access

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The map "either" lists the requests for which any one of several permissions is enough. Its
// values are the text that docs/reference/permissions.md shows for them.
var either = map[string]string{
	"create_topic":    "CREATE CLUSTER, or CREATE TOPIC",
	"metadata":        "DESCRIBE TOPIC, or DESCRIBE_CONFIGS TOPIC, or ALTER CLUSTER",
	"admit":           "WRITE TOPIC (any one), or IDEMPOTENT_WRITE CLUSTER",
	"init_producer":   "WRITE TOPIC (any one), or IDEMPOTENT_WRITE CLUSTER",
	"restore_records": "a super user",
	"pause_commits":   "a super user",
	"authorize":       "the operation that it names, if any",
}

// The page docs/reference/permissions.md lists the required permissions of every client request.
func TestPermissionsPage(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/permissions.md")
	if err != nil {
		t.Fatal(err)
	}
	for name, needs := range wanted {
		if strings.HasPrefix(needs, "CLUSTER_ACTION") {
			continue // a request between nodes
		}
		row := regexp.MustCompile("`" + name + "`[^|\n]*" + regexp.QuoteMeta("| "+kindsOf(name, needs)+" |\n"))
		if !row.Match(page) {
			t.Errorf("docs/reference/permissions.md has no row\n%s", row)
		}
	}
}

// kindsOf formats a request's required permissions as docs/reference/permissions.md shows them: operation and
// resource type, without the names of topics and groups.
func kindsOf(name, needs string) string {
	if text, ok := either[name]; ok {
		return text
	}
	if needs == "" {
		return "nothing"
	}
	var list []string
	for _, need := range strings.Split(needs, ", ") {
		words := strings.Fields(need)
		kind := strings.Join(words[:2], " ")
		if !slices.Contains(list, kind) {
			list = append(list, kind)
		}
	}
	return strings.Join(list, ", ")
}
