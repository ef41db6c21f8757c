package kafka

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestManualListsWhatIsServed(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/kafka-protocol.md")
	if err != nil {
		t.Fatal(err)
	}
	for key := range kmsg.Key(kmsg.MaxKey) {
		s, ok := served[key]
		name := strings.Replace(key.Name(), "Assignments", "Reassignments", 1) // kmsg's name is not Kafka's
		entry := strings.TrimSuffix(fmt.Sprintf("%s %d-%d", name, s.lowest, s.highest), "-0")
		if ok && !regexp.MustCompile(`(?i) `+entry+`[, ]`).Match(page) {
			t.Errorf("docs/reference/kafka-protocol.md lacks %q", entry)
		}
	}
}
