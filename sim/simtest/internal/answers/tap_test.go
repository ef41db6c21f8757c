package answers

import (
	"bytes"
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// bench gives the answer of one row wherever it fits, and keeps what reaches the client.
type bench struct {
	row       Row
	delivered []byte
	resume    func()
	broken    bool
}

func (b *bench) Watches(kmsg.Key) bool      { return true }
func (b *bench) Delay(_ Row, resume func()) { b.resume = resume }
func (b *bench) NoteFewAcks()               {}
func (b *bench) Deliver(data []byte)        { b.delivered = append(b.delivered, data...) }
func (b *bench) Break()                     { b.broken = true }

func (b *bench) Choose(request kmsg.Key, fits func(Row) bool) (Row, bool) {
	return b.row, request == b.row.Request && fits(b.row)
}

// fill gives each list of a message one element, and makes a request meet all conditions.
func fill(v reflect.Value) {
	for i := range v.NumField() {
		switch name, field := v.Type().Field(i).Name, v.Field(i); {
		case name == "Acks":
			field.SetInt(-1)
		case name == "SessionEpoch":
			field.SetInt(1)
		case name == "TransactionalID" && field.Kind() == reflect.Pointer:
			field.Set(reflect.ValueOf(new("id")))
		case field.Kind() == reflect.Slice:
			field.Set(reflect.MakeSlice(field.Type(), 1, 1))
			if element := field.Index(0); element.Kind() == reflect.Struct {
				fill(element)
			}
		}
	}
}

func codesIn(v reflect.Value) (codes []int16) {
	for i := range v.NumField() {
		switch field := v.Field(i); {
		case v.Type().Field(i).Name == "ErrorCode" && field.Int() != 0:
			codes = append(codes, int16(field.Int()))
		case field.Kind() == reflect.Slice && field.Type().Elem().Kind() == reflect.Struct:
			for k := range field.Len() {
				codes = append(codes, codesIn(field.Index(k))...)
			}
		}
	}
	return codes
}

// sample returns a request and its successful response.
func sample(key kmsg.Key, version int16, correlation uint32) (request, response []byte) {
	q, a := key.Request(), key.Response()
	fill(reflect.ValueOf(q).Elem())
	fill(reflect.ValueOf(a).Elem())
	q.SetVersion(version)
	a.SetVersion(version)
	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID("app"))
	return formatter.AppendRequest(nil, q, int32(correlation)), encodeResponse(correlation, a)
}

func TestEachErrorReachesEachVersion(t *testing.T) {
	// A version before these cannot meet the condition. AddPartitionsToTxn from version 4 on is for brokers.
	since := map[kmsg.Key]map[Condition]int16{kmsg.Fetch: {InSession: 7, WithEpoch: 9}, kmsg.ListOffsets: {WithEpoch: 4}}
	for _, row := range errorRows {
		last := row.Request.Request().MaxVersion()
		if row.Request == kmsg.AddPartitionsToTxn {
			last = 3
		}
		for version := int16(0); version <= last && row.Native == 0; version++ {
			b := &bench{row: row}
			tap := NewTap(b, b)
			request, response := sample(row.Request, version, 7)
			withheld := !bytes.Equal(tap.Send(request), request)
			tap.Receive(response)

			a := row.Request.Response()
			a.SetVersion(version)
			body, _ := bodyOf(b.delivered, responseHeader, a.IsFlexible())
			err := a.ReadFrom(body)
			want := []int16{row.codeFor(version)}
			if version < since[row.Request][row.When] {
				want = nil
			}
			got := codesIn(reflect.ValueOf(a).Elem())
			if err != nil || !slices.Equal(got, want) || withheld && row.Effect == Failed {
				t.Errorf("%+v in version %d: the codes are %v, withheld is %t, %v", row, version, got, withheld, err)
			}
		}
	}
}

func TestOnlyTheFirstDeliveryOfASharedRecordIsLost(t *testing.T) {
	for deliveries, want := range map[int16]bool{1: true, 2: false} {
		b := &bench{row: Row{Request: kmsg.ShareFetch, Effect: Lost}}
		tap := NewTap(b, b)
		request, _ := sample(kmsg.ShareFetch, 1, 7)
		answer := &kmsg.ShareFetchResponse{Version: 1}
		fill(reflect.ValueOf(answer).Elem())
		answer.Topics[0].Partitions[0].AcquiredRecords[0].DeliveryCount = deliveries

		tap.Send(request)
		tap.Receive(encodeResponse(7, answer))
		if b.broken != want || (len(b.delivered) == 0) != want {
			t.Errorf("delivery %d: the connection is broken: %t, and %d bytes have arrived", deliveries, b.broken, len(b.delivered))
		}
	}
}

func TestAnotherErrorStays(t *testing.T) {
	const producerFenced = 90
	b := &bench{row: Row{Request: kmsg.EndTxn, Effect: Failed, Error: noCoordinator}}
	tap := NewTap(b, b)
	request, _ := sample(kmsg.EndTxn, 3, 7)
	fenced := encodeResponse(7, &kmsg.EndTxnResponse{Version: 3, ErrorCode: producerFenced})
	tap.Send(request)
	tap.Receive(fenced)
	if !bytes.Equal(b.delivered, fenced) {
		t.Errorf("the client gets %x in the place of %x", b.delivered, fenced)
	}
}

func TestDelayKeepsTheOrder(t *testing.T) {
	for size := 1; size < 40; size++ {
		b := &bench{row: Row{Request: kmsg.Heartbeat, Effect: Delayed}}
		tap := NewTap(b, b)
		var responses [][]byte
		for i, key := range []kmsg.Key{kmsg.Metadata, kmsg.Heartbeat, kmsg.OffsetCommit} {
			request, response := sample(key, 4, uint32(i))
			tap.Send(request)
			responses = append(responses, response)
		}
		for piece := range slices.Chunk(slices.Concat(responses...), size) {
			tap.Receive(piece)
		}
		before := slices.Clone(b.delivered)
		b.resume()
		if !bytes.Equal(before, responses[0]) || !bytes.Equal(b.delivered, slices.Concat(responses...)) {
			t.Fatalf("in pieces of %d bytes, the client first gets %x and then has %x", size, before, b.delivered)
		}
	}
}

func FuzzTap(f *testing.F) {
	for i, row := range errorRows {
		request, response := sample(row.Request, row.Request.Request().MaxVersion(), 7)
		f.Add(uint8(i), uint8(i*4), request, response)
	}
	f.Fuzz(func(t *testing.T, row, size uint8, requests, responses []byte) {
		run := func(b *bench) (sent []byte) {
			tap := NewTap(b, b)
			for piece := range slices.Chunk(requests, int(size)+1) {
				sent = append(sent, tap.Send(piece)...)
			}
			for piece := range slices.Chunk(responses, int(size)+1) {
				tap.Receive(piece)
			}
			return sent
		}
		run(&bench{row: errorRows[int(row)%len(errorRows)]}) // no bytes make it panic
		idle := &bench{row: Row{Request: -1}}
		if sent := run(idle); !bytes.Equal(sent, requests) || !bytes.HasPrefix(responses, idle.delivered) {
			t.Errorf("without a fault, the node gets %x and the client %x", sent, idle.delivered)
		}
	})
}
