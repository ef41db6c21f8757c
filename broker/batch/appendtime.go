package batch

import "github.com/reprise-mq/reprise/broker/api"

// SetAppendTime gives all records of a valid batch one timestamp, and marks it as the broker's: Kafka's
// LogAppendTime. Only the header changes.
func SetAppendTime(data []byte, now api.Milliseconds) {
	data[atAttributes+1] |= appendTimeBit
	order.PutUint64(data[atMaxTimestamp:], uint64(now))
	seal(data)
}

// HasAppendTime reports whether SetAppendTime has marked a batch that Next has split off.
func HasAppendTime(data []byte) bool { return data[atAttributes+1]&appendTimeBit != 0 }

// AppendUnmarked is AppendPlain for a batch with an append time, and a reader that does not know the
// mark. Each record gets that time as its own timestamp.
func AppendUnmarked(dst, data []byte, codecs Codecs, limit int) ([]byte, error) {
	var run Run
	d, err := NewDecoder(data, codecs)
	for err == nil && d.More() {
		var r Raw
		r, err = d.DecodeRaw()
		if run.Add(r); run.Size() > limit {
			err = ErrTooLarge
		}
	}
	if err != nil {
		return dst, err
	}
	out := append(append(dst, data[:headerSize]...), run.records...)
	unmarked := out[len(dst):]
	unmarked[atAttributes+1] &^= appendTimeBit
	order.PutUint64(unmarked[atBaseTimestamp:], uint64(run.first))
	sealAs(unmarked, None)
	return out, nil
}

// timestamp returns the timestamp of a record with the given delta.
func (info *Info) timestamp(delta api.Milliseconds) api.Milliseconds {
	if info.AppendTime {
		return info.MaxTimestamp
	}
	return info.BaseTimestamp + delta
}
