package faultydisk

import "time"

// Speed limits a disk as a cloud's volumes are limited. A field that is 0 sets no limit.
type Speed struct {
	BytesPerSecond int
	// RequestsPerSecond counts reads and writes. Adjacent ones count once for each requestBytes.
	RequestsPerSecond int
	// Flush is how long a flush takes.
	Flush time.Duration
}

// requestBytes is the most that counts as one request, as on Amazon's EBS.
const requestBytes = 256 << 10

// credit is how much unused time a limit saves up. The loop device sends one request at a time, so without a
// credit the emulation's own delays would lower the speed.
const credit = 20 * time.Millisecond

// pacer says when a disk of some Speed has served a request.
type pacer struct {
	Speed
	// bytesEnd and requestsEnd are the times until which earlier requests use each limit up.
	bytesEnd, requestsEnd time.Time
	// position is where the last request ended, and room is how many bytes may continue it there.
	position int64
	room     int
}

// transfer returns when a read or write that arrives now may end.
func (p *pacer) transfer(now time.Time, position int64, bytes int) time.Time {
	if position != p.position {
		p.room = 0
	}
	requests := (bytes - p.room + requestBytes - 1) / requestBytes
	p.room += requests*requestBytes - bytes
	p.position = position + int64(bytes)
	p.bytesEnd = spend(p.bytesEnd, now, bytes, p.BytesPerSecond)
	p.requestsEnd = spend(p.requestsEnd, now, requests, p.RequestsPerSecond)
	if p.bytesEnd.After(p.requestsEnd) {
		return p.bytesEnd
	}
	return p.requestsEnd
}

// spend returns when a limit is free again, after it has been charged a further amount.
func spend(end, now time.Time, amount, perSecond int) time.Time {
	if perSecond == 0 {
		return now
	}
	earliest := now.Add(-credit)
	if end.Before(earliest) {
		end = earliest
	}
	return end.Add(time.Duration(amount) * time.Second / time.Duration(perSecond))
}
