package recordtext

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/histories/textfile"
)

// View is a record in JSON, as consume prints it and produce reads it. Bytes that are not
// UTF-8 are in a base64 field. For example, ValueBase64 then has the value, and Value is null.
type View struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	// Time is null outside the years 0 to 9999, which RFC 3339 cannot express.
	Time        *time.Time   `json:"time"`
	TimeMS      int64        `json:"time_ms"`
	Key         *string      `json:"key"`
	KeyBase64   []byte       `json:"key_base64,omitempty"`
	Value       *string      `json:"value"`
	ValueBase64 []byte       `json:"value_base64,omitempty"`
	Headers     []headerView `json:"headers,omitempty"`
}

type headerView struct {
	Key         *string `json:"key"`
	KeyBase64   []byte  `json:"key_base64,omitempty"`
	Value       *string `json:"value"`
	ValueBase64 []byte  `json:"value_base64,omitempty"`
}

// ViewOf returns the JSON form of a record.
func ViewOf(r client.GroupRecord) View {
	v := View{Topic: r.Topic, Partition: int32(r.Partition), Offset: int64(r.Offset), TimeMS: int64(r.Timestamp)}
	if at := time.UnixMilli(v.TimeMS).UTC(); at.Year() >= 0 && at.Year() <= 9999 {
		v.Time = &at
	}
	v.Key, v.KeyBase64 = text(r.Key)
	v.Value, v.ValueBase64 = text(r.Value)
	for _, h := range r.Headers {
		var view headerView
		view.Key, view.KeyBase64 = text([]byte(h.Key))
		view.Value, view.ValueBase64 = text(h.Value)
		v.Headers = append(v.Headers, view)
	}
	return v
}

// text prepares b for JSON. It returns (string, nil) if b is valid UTF-8, (nil, b) if it is not,
// and (nil, nil) if b is nil.
func text(b []byte) (*string, []byte) {
	if b == nil {
		return nil, nil
	}
	if !utf8.Valid(b) {
		return nil, b
	}
	s := string(b)
	return &s, nil
}

// bytesOf returns the bytes of s, or b if s is nil. It is the inverse of text().
func bytesOf(s *string, b []byte) []byte {
	if s == nil {
		return b
	}
	return []byte(*s)
}

// ParseJSON reads a record from a line of JSON.
func ParseJSON(line []byte) (client.Record, error) {
	// Refuse bytes that are not UTF-8. encoding/json would replace them, and so change the record.
	if err := textfile.Check(line); err != nil {
		return client.Record{}, err
	}
	var v View
	if err := json.Unmarshal(textfile.WholeNumbers(line), &v); err != nil {
		return client.Record{}, fmt.Errorf("it is no record in JSON, one object a line: %w", err)
	}
	if v.Value == nil && v.ValueBase64 == nil {
		var given map[string]json.RawMessage
		// Decode again to tell "value": null from a missing field. The line is known to be valid.
		if _ = json.Unmarshal(line, &given); given["value"] == nil {
			return client.Record{}, errors.New(`"value" is missing; a record without one has null there`)
		}
	}
	return v.record(), nil
}

// record is the reverse of ViewOf. It ignores the topic, partition and offset, because produce
// chooses new ones.
func (v *View) record() client.Record {
	r := client.Record{Key: bytesOf(v.Key, v.KeyBase64), Value: bytesOf(v.Value, v.ValueBase64), Timestamp: api.Milliseconds(v.TimeMS)}
	if v.TimeMS == 0 && v.Time != nil {
		r.Timestamp = api.Milliseconds(v.Time.UnixMilli())
	}
	for _, h := range v.Headers {
		r.Headers = append(r.Headers, client.Header{Key: string(bytesOf(h.Key, h.KeyBase64)), Value: bytesOf(h.Value, h.ValueBase64)})
	}
	return r
}
