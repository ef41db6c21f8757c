package batch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"reflect"
	"slices"
	"testing"
)

func checkInSteps(c *Checker, check func([]byte, int) (Info, error), data []byte) (Info, error) {
	info, err := check(data, LargestBytes)
	if scan := c.Unfinished(); scan != nil {
		for !scan.Step() {
		}
		c.Resume(scan)
		defer c.Resume(nil)
		return check(data, LargestBytes)
	}
	return info, err
}

// A check in steps of any size agrees with one at once.
func FuzzScan(f *testing.F) {
	for _, codec := range compressors() {
		data := encode(f, codec, NoProducer, Record{Value: make([]byte, 300), Timestamp: 9}, Record{Key: []byte("k"), Timestamp: 5})
		for _, step := range []uint8{0, 6, 200} {
			f.Add(data, step)
			f.Add(data[:len(data)-1], step)
			f.Add(codec.Compress(slices.Clone(data), nil), step)
		}
	}
	whole, stepped := newChecker(), newChecker()
	f.Fuzz(func(t *testing.T, data []byte, step uint8) {
		if data = bytes.Clone(data); len(data) >= headerSize {
			order.PutUint32(data[atLength:], uint32(len(data)-atLeaderEpoch))
			seal(data)
		}
		other := bytes.Clone(data)
		whole.EndBurst()
		stepped.StepBytes = int(step) + 1
		want, refused := whole.Check(data, LargestBytes)
		got, err := checkInSteps(stepped, stepped.Check, other)
		if errors.Is(refused, ErrTooLarge) {
			return
		}
		if got != want || (err == nil) != (refused == nil) || err == nil && (!reflect.DeepEqual(whole.last, stepped.last) || !bytes.Equal(data, other)) {
			t.Errorf("in steps %+v, %v; at once %+v, %v", got, err, want, refused)
		}
	})
}

func TestLargeRecordIsAllocatedOnceOrNotAtAll(t *testing.T) {
	const size = 20 << 20
	c := newChecker()
	c.StepBytes = 256 << 10
	fitting := encode(t, NewLZ4(), NoProducer, Record{Value: make([]byte, size)})
	claiming := NewLZ4().Compress(bytes.Clone(fitting[:headerSize]), append(binary.AppendVarint(nil, LargestBytes), make([]byte, size)...))
	sealAs(claiming, LZ4)
	before := allocated()
	if _, err := c.Complete(c.Check, claiming, LargestBytes); !errors.Is(err, ErrTooLarge) || allocated()-before > size/4 {
		t.Errorf("a record that declares too much: %v, with %d bytes allocated", err, allocated()-before)
	}
	before = allocated()
	if _, err := c.Complete(c.Check, fitting, LargestBytes); err != nil || allocated()-before > size+size/4 {
		t.Errorf("%v, with %d bytes allocated", err, allocated()-before)
	}
}

// The largest batch is checked in little memory, and can be read. One record more is refused.
func TestLargestUnpacked(t *testing.T) {
	c, value := newChecker(), make([]byte, 64<<10)
	c.StepBytes = 256 << 10
	var run Run
	fields := append(appendField(appendField(nil, nil), value), 0)
	add := func() { run.Add(Raw{Offset: run.last + 2, fields: fields}) }
	for run.Size()+len(value) < LargestBytes {
		add()
	}
	fitting := run
	data, before := fitting.Flush(nil, 0, NewLZ4()), allocated()
	if _, err := checkInSteps(c, c.CheckStored, data); err != nil || allocated()-before > LargestBytes/8 {
		t.Errorf("%v, with %d bytes allocated", err, allocated()-before)
	}
	if got, err := Records(data, c.Codecs); len(got) != run.Count() {
		t.Errorf("%d records are read: %v", len(got), err)
	}
	add()
	if _, err := checkInSteps(c, c.CheckStored, run.Flush(nil, 0, NewLZ4())); !errors.Is(err, ErrTooLarge) {
		t.Errorf("with one record more: %v", err)
	}
}
