package main

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/embed"
)

func TestScripts(t *testing.T) {
	bootstrap := embed.Run(t, embed.Config{Nodes: 1, AutoCreateTopics: true}).Bootstrap()[0]
	// Each step has a pattern for all that it prints.
	for _, step := range []struct {
		command, input string
		code           int
		want           string
	}{
		{command: "topics --list", want: "^$"},
		{command: "topics --create --topic a --partitions 2 --replication-factor 1 --config retention.ms=9000000", want: "^Created topic a.\n$"},
		{command: "topics --create --topic=a", code: 1, want: "already exists"},
		{command: "topics --create --if-not-exists --topic a", want: "^$"},
		{command: "topics --create --topic b --replication-factor 3", code: 1, want: "INVALID_REPLICATION_FACTOR"},
		{command: "topics --alter --topic a --partitions 3", want: "^$"},
		{command: "topics --alter --topic a --partitions 1", code: 1, want: "INVALID_PARTITIONS"},
		{command: "configs --alter --entity-type topics --entity-name a --add-config cleanup.policy=[compact,delete],segment.ms=9000000 --delete-config retention.ms", want: "^Completed"},
		{command: "configs --alter --topic a --add-config no=1", code: 1, want: "INVALID_CONFIG"},
		{command: "topics --describe --topic a", want: "^Topic: a\t.*PartitionCount: 3\tReplicationFactor: 1\tConfigs: .*cleanup.policy=compact,delete.*\n\tTopic: a\tPartition: 0\tLeader: .*\tReplicas: 1\tIsr:"},
		{command: "topics --describe --topic b", code: 1, want: "does not exist"},

		{command: "console-producer --topic c --property parse.key=true --property key.separator=:", input: "k:1\r\nk:2:3\nk:4", want: "^$"},
		{command: "console-producer --topic c --property parse.key=true", input: "no key", code: 1, want: "line 1 has no key separator"},
		{command: "console-consumer --topic c --from-beginning --max-messages 2 --group g --property print.key=true", want: "^k\t1\nk\t2:3\nProcessed a total of 2 messages\n$"},
		{command: "console-consumer --topic c --max-messages 1 --group g", want: "^4\n"},
		{command: "console-consumer --topic c --timeout-ms 50", want: "^Processed a total of 0"},

		{command: "topics --list --exclude-internal", want: "^a\nc\n$"},
		{command: "topics --delete --topic a,c", want: "^$"},
		{command: "topics --delete --topic a --if-exists", want: "^$"},
		{command: "topics --list --exclude-internal", want: "^$"},

		{command: "broker-api-versions", want: `^` + bootstrap + ` \(id: 1 rack: null\) -> \(\n\tProduce\(0\): `},
		{command: "cluster cluster-id", want: `^Cluster ID: \S+\n$`},
		{command: "metadata-quorum describe --status", want: `LeaderId: +1\n`},

		{command: "topics --list --command-config client.properties", code: 1, want: "(?s)unknown flag: --command-config.*only these options.*--create"},
		{command: "topics --list --create --topic a", code: 1, want: "exactly one of"},
		{command: "topics --delete", code: 1, want: "--delete needs --topic"},
		{command: "cluster unregister", code: 1, want: "the only subcommand is cluster-id"},
		{command: "consumer-groups --list", code: 1, want: "use 'reprise group'"},
	} {
		args := append(strings.Fields(step.command), "--bootstrap-server", "PLAINTEXT://"+bootstrap)
		args[0] = "/opt/kafka/bin/kafka-" + args[0] + ".sh"
		var out strings.Builder
		code := run(t.Context(), args, strings.NewReader(step.input), &out, &out)
		if code != step.code || !regexp.MustCompile(step.want).MatchString(out.String()) {
			t.Errorf("%s: exit code %d:\n%s\nwant %d and %q", step.command, code, &out, step.code, step.want)
		}
	}
}

func TestDockerfileLinksEveryScript(t *testing.T) {
	text, err := os.ReadFile("../Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	var linked []string
	for _, name := range regexp.MustCompile(`[a-z-]+`).FindAll(regexp.MustCompile(`for name in ([^;]*);`).FindSubmatch(text)[1], -1) {
		linked = append(linked, "kafka-"+string(name))
	}
	slices.Sort(linked)
	known := slices.AppendSeq(slices.Collect(maps.Keys(tools)), maps.Keys(replacements))
	slices.Sort(known)
	if !slices.Equal(linked, known) {
		t.Errorf("the Dockerfile links %v, want %v", linked, known)
	}
}
