package verify

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Refusal counts the answers to one kind of request that had one error code, at any level.
type Refusal struct {
	Request string `json:"request"`
	Error   string `json:"error"`
	Count   int    `json:"count"`
}

const (
	// mostRefusals limits the pairs of request and error that are counted.
	mostRefusals = 200
	// mostAnswerBytes is franz-go's limit. A larger size shows that the bytes are no answer.
	mostAnswerBytes = 100 << 20
	// mostUnanswered limits the requests that a connection remembers.
	mostUnanswered = 1024
)

// refusals counts the errors in the brokers' answers. It reads them from the connections, because franz-go
// retries after most errors and never reports them.
type refusals struct {
	mu     sync.Mutex
	counts map[refusalKey]int
}

type refusalKey struct{ request, code int16 }

// countRefusals makes all later clients count. It keeps the caller's TLS and dialer, below the counting.
func (r *Run) countRefusals() error {
	client, err := kgo.NewClient(r.options()...)
	if err != nil {
		return err
	}
	defer client.Close()
	dial := client.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error))
	counting := kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &countingConn{Conn: conn, refusals: &r.refusals, asked: map[int32]kmsg.Response{}}, nil
	})
	r.config.Options = slices.Concat(r.config.Options, []kgo.Opt{kgo.DialTLSConfig(nil), counting})
	return nil
}

// list returns the counts by the request's name, the most frequent error first.
func (r *refusals) list() (all []Refusal) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for key := range r.counts {
		name := fmt.Sprint("error code ", key.code)
		if known := kerr.TypedErrorForCode(key.code); known.Code == key.code {
			name = known.Message
		}
		all = append(all, Refusal{kmsg.NameForKey(key.request), name, r.counts[key]})
	}
	slices.SortFunc(all, func(a, b Refusal) int {
		return cmp.Or(cmp.Compare(a.Request, b.Request), cmp.Compare(b.Count, a.Count), cmp.Compare(a.Error, b.Error))
	})
	return all
}

func (r *refusals) count(answer kmsg.Response) {
	for _, code := range appendCodes(nil, reflect.ValueOf(answer).Elem()) {
		if code == kerr.MemberIDRequired.Code { // the first step of every join
			continue
		}
		key := refusalKey{answer.Key(), code}
		r.mu.Lock()
		if r.counts == nil {
			r.counts = map[refusalKey]int{}
		}
		if r.counts[key] > 0 || len(r.counts) < mostRefusals {
			r.counts[key]++
		}
		r.mu.Unlock()
	}
}

// appendCodes adds each error code of a message once. kmsg gives every such field a name that ends in ErrorCode.
func appendCodes(codes []int16, v reflect.Value) []int16 {
	switch {
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Struct:
		for i := range v.Len() {
			codes = appendCodes(codes, v.Index(i))
		}
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			field := v.Field(i)
			if field.Kind() != reflect.Int16 {
				codes = appendCodes(codes, field)
				continue
			}
			code := int16(field.Int())
			isNew := code != 0 && len(codes) < mostRefusals && !slices.Contains(codes, code)
			if isNew && strings.HasSuffix(v.Type().Field(i).Name, "ErrorCode") {
				codes = append(codes, code)
			}
		}
	}
	return codes
}

// countingConn passes all bytes on unchanged, whatever they are.
type countingConn struct {
	net.Conn
	refusals *refusals

	mu sync.Mutex
	// asked has an empty answer for the correlation id of each request under way.
	asked map[int32]kmsg.Response
	// unread is the beginning of the next answer. Only Read uses it and lost, which says that its start is unknown.
	unread []byte
	lost   bool
}

// Write expects one whole request, as franz-go writes it.
func (c *countingConn) Write(request []byte) (int, error) {
	header := kbin.Reader{Src: request}
	size := header.Int32()
	answer := kmsg.ResponseForKey(header.Int16())
	version := header.Int16()
	id := header.Int32()
	// The handshake is left out, because an error in it only asks for another version.
	if header.Ok() && int(size) == len(request)-4 && answer != nil && answer.Key() != kmsg.ApiVersions.Int16() {
		answer.SetVersion(version)
		c.mu.Lock()
		if len(c.asked) < mostUnanswered {
			c.asked[id] = answer
		}
		c.mu.Unlock()
	}
	return c.Conn.Write(request)
}

func (c *countingConn) Read(to []byte) (int, error) {
	n, err := c.Conn.Read(to)
	if !c.lost {
		c.unread = append(c.unread, to[:n]...)
	}
	for len(c.unread) >= 4 {
		size := binary.BigEndian.Uint32(c.unread)
		if size > mostAnswerBytes {
			c.lost = true
			c.unread = nil
			break
		}
		end := 4 + int(size)
		if len(c.unread) < end {
			break
		}
		c.inspect(c.unread[4:end])
		c.unread = slices.Clone(c.unread[end:]) // so that an idle connection keeps no large answer
	}
	return n, err
}

func (c *countingConn) inspect(frame []byte) {
	body := kbin.Reader{Src: frame}
	id := body.Int32()
	c.mu.Lock()
	answer := c.asked[id]
	delete(c.asked, id)
	c.mu.Unlock()
	if answer == nil {
		return
	}
	if answer.IsFlexible() {
		kmsg.SkipTags(&body)
	}
	if body.Ok() && answer.ReadFrom(body.Src) == nil {
		c.refusals.count(answer)
	}
}
