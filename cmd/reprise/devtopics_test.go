package main

import (
	"fmt"
	"strings"
	"testing"
)

func TestParseTopics(t *testing.T) {
	for _, c := range []struct {
		lists []string
		want  string
	}{
		{nil, "map[] map[]"},
		{[]string{"a", "b:04"}, "map[a:0 b:4] map[a:map[] b:map[]]"},
		{[]string{" a:2, b\r\n"}, "map[a:2 b:0] map[a:map[] b:map[]]"},
		{[]string{"a:retention.ms=-1:segment.ms=5"}, "map[a:0] map[a:map[retention.ms:-1 segment.ms:5]]"},
		{[]string{"a:1:cleanup.policy=delete,compact,b"}, "map[a:1 b:0] map[a:map[cleanup.policy:compact,delete] b:map[]]"},
		{[]string{"a:1:cleanup.policy=compact,deleted"}, "map[a:1 deleted:0] map[a:map[cleanup.policy:compact] deleted:map[]]"},
		{[]string{"a:1:cleanup.policy=compact", "delete"}, "map[a:1 delete:0] map[a:map[cleanup.policy:compact] delete:map[]]"},
	} {
		topics, err := parseTopics(c.lists)
		if got := fmt.Sprint(topics.partitions, topics.configs); err != nil || got != c.want {
			t.Errorf("%q: %s, %v; want %s", c.lists, got, err, c.want)
		}
	}

	for list, says := range map[string]string{
		":4":           "a topic's name",
		"a/b":          "a topic's name",
		"a,a":          "each topic once",
		"a:0":          "not a valid number of partitions",
		"a:":           "not a valid number of partitions",
		"a:9999999999": "not a valid number of partitions",
		"a:4:1":        "replication.factor=1",
		"a:x=1:x=2":    "each config once",
	} {
		if _, err := parseTopics([]string{list}); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: %v, want %q", list, err, says)
		}
	}
}
