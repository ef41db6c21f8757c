package meta

import (
	"bytes"
	"regexp"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
)

// A list is accepted if it has Kafka's form and the level allows it, and then survives a restart.
func FuzzThrottledReplicas(f *testing.F) {
	for _, text := range []string{"", "*", "1:1, 0:1", "0:11,10:1", "0:1,", "*,0:1", "0", "0:1:2", "-1:1", "0:1 1", "0:4294967297", strings.Repeat("0:1,", 9000)} {
		f.Add(text)
	}
	form, first := regexp.MustCompile(`^( *\* *,|( *(\d+:\d+)? *,)+)$`), regexp.MustCompile(`\*|\b0+:0*1\b`)
	long := regexp.MustCompile(`\d{10}`)
	f.Fuzz(func(t *testing.T, text string) {
		q := api.NewRequest(&api.CreateTopicRequest{Name: "t", Partitions: 1, Configs: []*api.TopicConfig{{Name: followerThrottled.String(), Value: text}}})
		if _, e := Encode(api.SettingsLevel-1, Tag{}, 0, q); e == nil && strings.Trim(text, " ") != "" {
			t.Fatal("accepted below the level")
		}
		data, e := Encode(api.SettingsLevel, Tag{}, 0, q)
		if valid := form.MatchString(text+",") && len(text) <= maxListBytes; valid != (e == nil) && !long.MatchString(text) {
			t.Fatalf("valid: %t, but the error is %v", valid, e)
		}
		s, _ := Found(api.SettingsLevel, "c", "a:1", []byte("1"), 0)
		s.Apply(data)
		again := New()
		if err := again.Restore(s.Save()); err != nil || !bytes.Equal(again.Save(), s.Save()) {
			t.Fatalf("the restored state differs: %v", err)
		}
		if want := e == nil && first.MatchString(text); again.Throttles(FollowerThrottle, 1, 1) != want || again.Throttles(LeaderThrottle, 1, 1) {
			t.Errorf("replica 0:1 should be throttled, and only as a follower: %t", want)
		}
	})
}
