package clients

import (
	"regexp"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// Java reads what the leader has stamped and compressed, also after a backup and a restore.
func TestJavaReadsConvertedBatches(t *testing.T) {
	t.Parallel()
	j, c, folder := newJava(t), newCluster(t, processtest.Setup{}), t.TempDir()
	own := func(input string, args ...string) {
		processtest.Must(t, c.CommandOf(processtest.Reprise, args...), input)
	}
	processtest.Must(t, j.tool("TopicCommand", c.Bootstrap(), strings.Fields(
		"--create --topic t --config message.timestamp.type=LogAppendTime --config compression.lz4.level=12 --config compression.zstd.level=22")...), "")
	want := ""
	for _, codec := range []string{"gzip", "snappy", "lz4", "zstd"} {
		own("", "topic", "config", "t", "--set", "compression.type="+codec)
		own(strings.Repeat(codec, 100)+"\n", "produce", "--topic", "t")
		want += `LogAppendTime:\d{13}\t(` + codec + "){100}\n"
	}
	own("", "backup", folder)
	own("", "restore", folder, "--topic", "t", "--as", "copy")
	out := processtest.Must(t, j.tool("consumer.ConsoleConsumer", c.Bootstrap(), strings.Fields(
		"--topic copy --partition 0 --offset earliest --max-messages 4 --formatter-property print.timestamp=true")...), "")
	if !regexp.MustCompile(want).MatchString(out) {
		t.Errorf("kafka-console-consumer printed\n%s", out)
	}
}
