package main

import (
	"regexp"
	"strconv"
	"strings"
	"unicode"

	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/cmd/cli"
)

// initialTopics are the topics that a cluster gets at its start, in the form of embed.Config.
type initialTopics struct {
	// partitions is 0 for a topic whose number was not given.
	partitions map[string]int32
	configs    map[string]map[string]string
}

// parseTopics parses lists of NAME[:PARTITIONS][:CONFIG=VALUE]...
func parseTopics(lists []string) (initialTopics, error) {
	topics := initialTopics{partitions: map[string]int32{}, configs: map[string]map[string]string{}}
	for _, text := range splitLists(lists) {
		parts := strings.Split(text, ":")
		name := parts[0]
		parts = parts[1:]
		if !meta.ValidName(name) {
			return initialTopics{}, cli.Usagef("--topic %q: a topic's name has up to 249 letters, digits, dots, underscores and hyphens", text)
		}
		if _, twice := topics.partitions[name]; twice {
			return initialTopics{}, cli.Usagef("--topic %q: name each topic once", text)
		}

		topics.partitions[name] = 0
		if len(parts) > 0 && !strings.Contains(parts[0], "=") {
			partitions, err := strconv.ParseInt(parts[0], 10, 32)
			if err != nil || partitions < 1 {
				return initialTopics{}, cli.Usagef("--topic %q: %q is not a valid number of partitions", text, parts[0])
			}
			topics.partitions[name] = int32(partitions)
			parts = parts[1:]
		}

		configs, err := parseConfigs("topic", parts)
		if err != nil {
			return initialTopics{}, cli.Usagef("--topic %q: write NAME:PARTITIONS:CONFIG=VALUE, and each config once, "+
				"as in orders:4:replication.factor=1", text)
		}
		topics.configs[name] = configs
	}
	return topics, nil
}

// bothPolicies matches the one value with a comma that topics and clusters commonly have.
var bothPolicies = regexp.MustCompile(`cleanup\.policy=(compact,\s*delete|delete,\s*compact)($|[:,\s])`)

// splitLists returns the elements of lists that have commas or spaces between them.
func splitLists(lists []string) (elements []string) {
	const keptComma = "\x00" // no argument or variable can have this byte
	isSeparator := func(r rune) bool { return r == ',' || unicode.IsSpace(r) }
	for _, list := range lists {
		list = bothPolicies.ReplaceAllString(list, "cleanup.policy=compact"+keptComma+"delete$2")
		for _, element := range strings.FieldsFunc(list, isSeparator) {
			elements = append(elements, strings.ReplaceAll(element, keptComma, ","))
		}
	}
	return elements
}

// listsValue is a flag that can be repeated, and leaves its values to splitLists.
type listsValue []string

func (v *listsValue) Set(list string) error {
	*v = append(*v, list)
	return nil
}

func (v *listsValue) String() string { return strings.Join(*v, ",") }

// Type lets a settings file give the flag a YAML list.
func (v *listsValue) Type() string { return "listSlice" }
