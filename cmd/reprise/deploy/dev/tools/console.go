package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/cmd/cli"
)

// maxLineBytes limits a line of the producer's input, like Kafka's default max.request.size.
const maxLineBytes = 1 << 20

// console has the options that the producer and the consumer share.
type console struct {
	topic string
	// keyed: a line has a key, then separator, and then the value.
	keyed     bool
	separator []byte
}

// parseConsole parses a command line. keyProperty is the --property that turns keys on.
func parseConsole(c *call, keyProperty string) (console, error) {
	o := console{separator: []byte("\t")}
	c.StringVar(&o.topic, "topic", "", "`name` of the topic")
	given := c.StringArray("property", nil, "`NAME=VALUE`, for "+keyProperty+" and key.separator")
	if err := c.parse(""); err != nil {
		return o, err
	}
	if o.topic == "" {
		return o, usagef("--topic is missing")
	}
	properties, err := parsePairs("property", *given)
	for name, value := range properties {
		switch name {
		case keyProperty:
			o.keyed = *value == "true"
		case "key.separator":
			o.separator = []byte(*value)
		default:
			return o, usagef("there is no --property %s", name)
		}
	}
	return o, err
}

// produce is kafka-console-producer.sh.
func produce(ctx context.Context, c *call) error {
	c.StringSliceVar(&c.bootstrap, "broker-list", nil, "the old name of --bootstrap-server, with `HOST:PORT` addresses")
	o, err := parseConsole(c, "parse.key")
	if err != nil {
		return err
	}
	_, err = c.connect(ctx, kgo.DefaultProduceTopic(o.topic), kgo.AllowAutoTopicCreation(), kgo.RecordDeliveryTimeout(2*patience),
		kgo.ProducerBatchMaxBytes(maxLineBytes))
	if err != nil {
		return err
	}
	results := kgo.AbortingFirstErrPromise(c.client)
	// A signal must end the wait for a terminal, too.
	_, err = cli.Await(ctx, func() (struct{}, error) {
		lines := bufio.NewScanner(c.in)
		lines.Buffer(nil, maxLineBytes)
		for number := 1; lines.Scan(); number++ {
			record := &kgo.Record{Value: bytes.Clone(lines.Bytes())}
			if o.keyed {
				var found bool
				record.Key, record.Value, found = bytes.Cut(record.Value, o.separator)
				if !found {
					return struct{}{}, fmt.Errorf("line %d has no key separator %q", number, o.separator)
				}
			}
			c.client.Produce(ctx, record, results.Promise())
		}
		return struct{}{}, lines.Err()
	})
	if ctx.Err() != nil {
		return err
	}
	return errors.Join(err, results.Err())
}

// consume is kafka-console-consumer.sh.
func consume(ctx context.Context, c *call) error {
	fromBeginning := c.Bool("from-beginning", false, "begin at the first record, unless the group has an offset")
	most := c.Int("max-messages", 0, "stop after this `number` of records")
	silence := c.Uint32("timeout-ms", 0, "stop if no record arrives for so many `milliseconds`")
	group := c.String("group", "", "`name` of a consumer group")
	o, err := parseConsole(c, "print.key")
	if err != nil {
		return err
	}
	start := kgo.NewOffset().AtEnd()
	if *fromBeginning {
		start = kgo.NewOffset().AtStart()
	}
	options := []kgo.Opt{kgo.ConsumeTopics(o.topic), kgo.ConsumeResetOffset(start), kgo.AllowAutoTopicCreation()}
	if *group != "" {
		options = append(options, kgo.ConsumerGroup(*group))
	}
	if _, err := c.connect(ctx, options...); err != nil {
		return err
	}
	count := 0
	for *most <= 0 || count < *most {
		// A limit below 1 means none.
		fetches, ended := poll(ctx, c.client, *most-count, time.Duration(*silence)*time.Millisecond)
		if ended {
			break
		}
		if err := fetches.Err(); err != nil {
			return err
		}
		for record := range fetches.RecordsAll() {
			if o.keyed {
				fmt.Fprintf(c.out, "%s%s", orNull(record.Key), o.separator)
			}
			fmt.Fprintf(c.out, "%s\n", orNull(record.Value))
			count++
		}
	}
	fmt.Fprintf(c.notes, "Processed a total of %d messages\n", count)
	if *group == "" {
		return nil
	}
	return c.client.CommitUncommittedOffsets(context.WithoutCancel(ctx))
}

// poll returns some records. ended is true if none came within a limit above 0, or before ctx ended.
func poll(ctx context.Context, client *kgo.Client, most int, limit time.Duration) (_ kgo.Fetches, ended bool) {
	if limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
	}
	fetches := client.PollRecords(ctx, most)
	return fetches, fetches.NumRecords() == 0 && ctx.Err() != nil
}

func orNull(data []byte) []byte {
	if data == nil {
		return []byte("null")
	}
	return data
}
