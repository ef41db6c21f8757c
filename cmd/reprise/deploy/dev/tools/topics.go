package main

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// byDefault leaves a number of partitions or replicas to the cluster.
const byDefault = -1

// topicsCall is a call of kafka-topics.sh.
type topicsCall struct {
	*call
	admin                 *kadm.Client
	topic                 string
	partitions            int32
	replicas              int16
	configs               []string
	ifExists, ifNotExists bool
	excludeInternal       bool
}

func topics(ctx context.Context, c *call) error {
	t := &topicsCall{call: c}
	actions := []struct {
		name       string
		needsTopic bool
		do         func(context.Context) error
	}{{"list", false, t.list}, {"describe", false, t.describe}, {"create", true, t.create}, {"alter", true, t.alter}, {"delete", true, t.delete}}
	for _, action := range actions {
		c.Bool(action.name, false, action.name+" topics")
	}
	c.StringVar(&t.topic, "topic", "", "`name` of the topic; except with --create, a regular expression")
	c.Int32Var(&t.partitions, "partitions", byDefault, "`number` of partitions, for --create and --alter")
	c.Int16Var(&t.replicas, "replication-factor", byDefault, "`number` of replicas, for --create")
	c.StringArrayVar(&t.configs, "config", nil, "topic config as `NAME=VALUE`, for --create")
	c.BoolVar(&t.ifExists, "if-exists", false, "succeed if the topic does not exist")
	c.BoolVar(&t.ifNotExists, "if-not-exists", false, "succeed if the topic exists already")
	c.BoolVar(&t.excludeInternal, "exclude-internal", false, "leave out internal topics")
	if err := c.parse(""); err != nil {
		return err
	}
	var chosen []func(context.Context) error
	for _, action := range actions {
		if !c.Changed(action.name) {
			continue
		}
		if action.needsTopic && t.topic == "" {
			return usagef("--%s needs --topic", action.name)
		}
		chosen = append(chosen, action.do)
	}
	switch {
	case len(chosen) != 1:
		return usagef("give exactly one of --list, --describe, --create, --alter and --delete")
	case c.Changed("alter") && (!c.Changed("partitions") || c.Changed("config") || c.Changed("replication-factor")):
		return usagef("--alter changes only --partitions; kafka-configs.sh changes configs")
	}
	var err error
	t.admin, err = c.connect(ctx)
	if err != nil {
		return err
	}
	return chosen[0](ctx)
}

func (t *topicsCall) create(ctx context.Context) error {
	configs, err := parsePairs("config", t.configs)
	if err != nil {
		return err
	}
	answer, err := t.admin.CreateTopic(ctx, t.partitions, t.replicas, configs, t.topic)
	if errors.Is(err, kerr.TopicAlreadyExists) {
		if t.ifNotExists {
			return nil
		}
		return fmt.Errorf("topic '%s' already exists", t.topic) // scripts look for these words
	}
	if err != nil {
		return explained(err, answer.ErrMessage)
	}
	fmt.Fprintf(t.out, "Created topic %s.\n", t.topic)
	return nil
}

func (t *topicsCall) list(ctx context.Context) error {
	t.ifExists = true
	found, err := t.matching(ctx)
	for _, name := range found.Names() {
		fmt.Fprintln(t.out, name)
	}
	return err
}

func (t *topicsCall) describe(ctx context.Context) error {
	found, err := t.matching(ctx)
	if err != nil || len(found) == 0 {
		return err
	}
	configs, err := t.admin.DescribeTopicConfigs(ctx, found.Names()...)
	if err != nil {
		return err
	}
	for _, topic := range found.Sorted() {
		var set []string
		own, _ := configs.On(topic.Topic, nil) // empty if the topic has just been deleted
		for _, config := range own.Configs {
			if config.Source != kmsg.ConfigSourceDefaultConfig {
				set = append(set, config.Key+"="+config.MaybeValue())
			}
		}
		fmt.Fprintf(t.out, "Topic: %s\tTopicId: %s\tPartitionCount: %d\tReplicationFactor: %d\tConfigs: %s\n", topic.Topic,
			base64.RawURLEncoding.EncodeToString(topic.ID[:]), len(topic.Partitions), topic.Partitions.NumReplicas(), strings.Join(set, ","))
		for _, p := range topic.Partitions.Sorted() {
			leader := "none"
			if p.Leader >= 0 {
				leader = fmt.Sprint(p.Leader)
			}
			fmt.Fprintf(t.out, "\tTopic: %s\tPartition: %d\tLeader: %s\tReplicas: %s\tIsr: %s\n",
				topic.Topic, p.Partition, leader, withCommas(p.Replicas), withCommas(p.ISR))
		}
	}
	return nil
}

func (t *topicsCall) alter(ctx context.Context) error {
	found, err := t.matching(ctx)
	if err != nil || len(found) == 0 {
		return err
	}
	answers, err := t.admin.UpdatePartitions(ctx, int(t.partitions), found.Names()...)
	for _, answer := range answers.Sorted() {
		err = errors.Join(err, explained(answer.Err, answer.ErrMessage))
	}
	return err
}

func (t *topicsCall) delete(ctx context.Context) error {
	found, err := t.matching(ctx)
	if err != nil || len(found) == 0 {
		return err
	}
	answers, err := t.admin.DeleteTopics(ctx, found.Names()...)
	for _, answer := range answers.Sorted() {
		err = errors.Join(err, explained(answer.Err, answer.ErrMessage))
	}
	return err
}

// matching returns the topics that --topic names, or all. It is an error if --topic names none, unless --if-exists is set.
func (t *topicsCall) matching(ctx context.Context) (kadm.TopicDetails, error) {
	// Kafka takes commas for alternatives.
	pattern, err := regexp.Compile("^(" + strings.ReplaceAll(t.topic, ",", "|") + ")$")
	if err != nil {
		return nil, fmt.Errorf("--topic: %w", err)
	}
	all, err := t.admin.ListTopicsWithInternal(ctx)
	if err != nil {
		return nil, err
	}
	for name, topic := range all {
		if t.topic != "" && !pattern.MatchString(name) || t.excludeInternal && topic.IsInternal {
			delete(all, name)
		}
	}
	if len(all) == 0 && t.topic != "" && !t.ifExists {
		return nil, fmt.Errorf("topic '%s' does not exist", t.topic)
	}
	return all, nil
}

func withCommas(ids []int32) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(ids), "[]"), " ", ",")
}

// configEntry matches one entry of --add-config. A value with commas has brackets, as in cleanup.policy=[compact,delete].
var configEntry = regexp.MustCompile(`(\[[^\]]*\]|[^,])+`)

// configs is kafka-configs.sh, for changes of a topic.
func configs(ctx context.Context, c *call) error {
	alter := c.Bool("alter", false, "change configs")
	kind := c.String("entity-type", "topics", "only `topics`")
	var topic string
	c.StringVar(&topic, "entity-name", "", "`name` of the topic")
	c.StringVar(&topic, "topic", "", "`name` of the topic")
	add := c.String("add-config", "", "configs to set, as `NAME=VALUE,...`")
	remove := c.StringSlice("delete-config", nil, "configs to reset, as `NAME,...`")
	if err := c.parse(""); err != nil {
		return err
	}
	pairs, err := parsePairs("add-config", configEntry.FindAllString(*add, -1))
	if err != nil {
		return err
	}
	var changes []kadm.AlterConfig
	for name, value := range pairs {
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: name, Value: new(strings.Trim(*value, "[] "))})
	}
	for _, name := range *remove {
		changes = append(changes, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: name})
	}
	if !*alter || *kind != "topics" || topic == "" || len(changes) == 0 {
		return usagef("give --alter, a topic, and --add-config or --delete-config")
	}
	admin, err := c.connect(ctx)
	if err != nil {
		return err
	}
	answers, err := admin.AlterTopicConfigs(ctx, changes, topic)
	for _, answer := range answers {
		err = errors.Join(err, explained(answer.Err, answer.ErrMessage))
	}
	if err == nil {
		fmt.Fprintf(c.out, "Completed updating config for topic %s.\n", topic)
	}
	return err
}
