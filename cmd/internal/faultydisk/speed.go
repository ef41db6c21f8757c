package faultydisk

import "time"

// Speed limits a disk as a cloud's volumes are limited. A field that is 0 sets no limit. The disk saves up no
// credit while it is idle.
type Speed struct {
	BytesPerSecond int
	// RequestsPerSecond counts reads and writes. A long one counts once for each requestBytes.
	RequestsPerSecond int
	// Flush is how long a flush takes.
	Flush time.Duration
}

// requestBytes is the most that counts as one request, as on Amazon's EBS.
const requestBytes = 256 << 10

// pacer says when a disk of some Speed has served a request.
type pacer struct {
	Speed
	// bytesEnd and requestsEnd are the times until which earlier requests use each limit up.
	bytesEnd, requestsEnd time.Time
}

// transfer returns how long a read or write must wait.
func (p *pacer) transfer(bytes int) time.Duration {
	now := time.Now()
	requests := (bytes + requestBytes - 1) / requestBytes
	p.bytesEnd = spend(p.bytesEnd, now, bytes, p.BytesPerSecond)
	p.requestsEnd = spend(p.requestsEnd, now, requests, p.RequestsPerSecond)
	return max(p.bytesEnd.Sub(now), p.requestsEnd.Sub(now))
}

// spend returns when a limit is free again, after it has been charged a further amount.
func spend(end, now time.Time, amount, perSecond int) time.Time {
	if perSecond == 0 {
		return now
	}
	if end.Before(now) {
		end = now
	}
	return end.Add(time.Duration(amount) * time.Second / time.Duration(perSecond))
}
