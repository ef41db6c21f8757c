package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"math"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
)

// printed prints a record as JSON, and checks that the JSON is valid.
func printed(t *testing.T, m client.Message) string {
	t.Helper()
	var out bytes.Buffer
	p := printer{out: bufio.NewWriter(&out), asJSON: true}
	if err := p.print(client.GroupRecord{Topic: "t", Partition: 3, Record: m}); err != nil || !json.Valid(out.Bytes()) {
		t.Errorf("%+v: %v, %s", m, err, out.String())
	}
	return out.String()
}

// Any record can be expressed in valid JSON.
func TestConsumeJSON(t *testing.T) {
	at := func(time int64) client.Message {
		return client.Message{Offset: 7, Timestamp: api.Milliseconds(time), Value: []byte{}}
	}
	// The first millisecond of the year 0 and the last of 9999: the range of RFC 3339.
	const first, last = -62_167_219_200_000, 253_402_300_799_999
	for time, want := range map[int64]string{
		0:             `"1970-01-01T00:00:00Z","time_ms":0`,
		first:         `"0000-01-01T00:00:00Z","time_ms":-62167219200000`,
		first - 1:     `null,"time_ms":-62167219200001`,
		last:          `"9999-12-31T23:59:59.999Z","time_ms":253402300799999`,
		last + 1:      `null,"time_ms":253402300800000`,
		math.MaxInt64: `null,"time_ms":9223372036854775807`,
		math.MinInt64: `null,"time_ms":-9223372036854775808`,
	} {
		if got, want := printed(t, at(time)), `{"topic":"t","partition":3,"offset":7,"time":`+want+`,"key":null,"value":""}`+"\n"; got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
	m := at(0)
	m.Key, m.Value = []byte("\xff\x00"), []byte("\xc3\x28")
	m.Headers = []client.Header{{Key: "none"}, {Key: "empty", Value: []byte{}}, {Key: "text", Value: []byte("ü")}, {Key: "\xfe", Value: []byte{0xfd}}}
	want := `{"topic":"t","partition":3,"offset":7,"time":"1970-01-01T00:00:00Z","time_ms":0,` +
		`"key":null,"key_base64":"/wA=","value":null,"value_base64":"wyg=","headers":[{"key":"none","value":null},` +
		`{"key":"empty","value":""},{"key":"text","value":"ü"},{"key":null,"key_base64":"/g==","value":null,"value_base64":"/Q=="}]}` + "\n"
	if got := printed(t, m); got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

var errBroken = errors.New("broken")

// broken is an output that fails.
type broken struct{}

func (broken) Write([]byte) (int, error) { return 0, errBroken }

// A record that could not be printed does not count towards --max.
func TestConsumeStopsAfterAPrint(t *testing.T) {
	stopped := false
	p := printer{out: bufio.NewWriter(broken{}), asJSON: true, max: 1, stop: func() { stopped = true }}
	if err := p.print(client.GroupRecord{}); !errors.Is(err, errBroken) || stopped {
		t.Errorf("%v, stopped: %v", err, stopped)
	}
	p.out.Reset(&bytes.Buffer{})
	if err := p.print(client.GroupRecord{}); err != nil || !stopped {
		t.Errorf("%v, stopped: %v", err, stopped)
	}
}
