package applog

import (
	"bytes"
	"testing"

	"github.com/reprise-mq/reprise/broker/batch"
)

func TestPrefixInAHeader(t *testing.T) {
	r := &Recorder{Decode: func(data []byte) []byte {
		if rest, found := bytes.CutPrefix(data, []byte("schema:")); found {
			return bytes.ToUpper(rest)
		}
		return data
	}}
	for _, test := range []struct{ header, prefix, data, want string }{
		{"id", "schema:", "pears", "PEARS"},
		{"id", "unknown:", "pears", "pears"},
		{"other", "schema:", "pears", "pears"},
		{"other", "", "schema:pears", "PEARS"},
	} {
		headers := []batch.Header{{Key: test.header, Value: []byte(test.prefix)}}
		if got := r.decodePart([]byte(test.data), headers, "id"); string(got) != test.want {
			t.Errorf("%v: got %q", test, got)
		}
	}
}
