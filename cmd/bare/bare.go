// Package bare is the baseline for benchmarks: it measures how fast this machine can replicate data
// with no broker involved. A sender streams batches over loopback TCP to three receivers, called
// copies. Each receiver writes the batches to its own file and syncs the file. A batch is done once
// two of the three have synced it.
//
// This package is not a stable API.
package bare

import (
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/reprise-mq/reprise/broker/osenv"
)

const (
	copies      = 3
	window      = 64      // batches in flight
	groupBytes  = 8 << 20 // the most bytes that one sync covers
	fileBytes   = 64 << 20
	sectorBytes = 4096
)

// SyncRate measures how often per second 4 KiB can be written and synced, in a zero-filled file.
func SyncRate(folder *osenv.Folder, d time.Duration) (float64, error) {
	file, err := zeroFilled(folder, "syncs")
	if err != nil {
		return 0, err
	}
	defer file.Close()
	n, begun := 0, time.Now()
	for ; time.Since(begun) < d; n++ {
		if err := writeSynced(file, make([]byte, sectorBytes), int64(n*sectorBytes)%fileBytes); err != nil {
			return 0, err
		}
	}
	return float64(n) / time.Since(begun).Seconds(), nil
}

// Stream sends batches to three receivers ("copies"), each of which syncs them to its own file.
type Stream struct {
	batch   []byte
	links   []net.Conn
	acks    chan ack // buffered, so that a receiver never blocks on sending an ack or an error
	running sync.WaitGroup
}

// ack is a receiver's reply to one batch.
type ack struct {
	// copy is the receiver's index.
	copy int
	// err is nil if the batch was written and synced.
	err error
}

// Open returns a Stream that sends batches of the given size. It creates a file for each of the
// three receivers, and starts them.
func Open(folder *osenv.Folder, batchBytes int) (*Stream, error) {
	s := &Stream{batch: make([]byte, batchBytes), acks: make(chan ack, copies*(window+1))}
	for i := range s.batch {
		s.batch[i] = byte(i) // not all zeros, which a virtual disk may skip writing
	}
	for i := range copies {
		if err := s.startCopy(folder, i); err != nil {
			s.Close()
			return nil, err
		}
	}
	return s, nil
}

// Run sends batches for the time d, and returns how many a majority has synced per second. A stream
// runs once.
func (s *Stream) Run(d time.Duration) (float64, error) {
	sent, acked, begun := 0, make([]int, copies), time.Now()
	for {
		sending := time.Since(begun) < d
		if !sending && slices.Sorted(slices.Values(acked))[copies/2] == sent {
			return float64(sent) / time.Since(begun).Seconds(), nil
		}
		for ; sending && sent-slices.Min(acked) < window; sent++ {
			if err := s.send(); err != nil {
				return 0, err
			}
		}
		a := <-s.acks
		if a.err != nil {
			return 0, a.err
		}
		acked[a.copy]++
	}
}

// Close closes the connections, and waits for the receiving goroutines to exit.
func (s *Stream) Close() {
	for _, link := range s.links {
		link.Close()
	}
	s.running.Wait()
}

func (s *Stream) send() error {
	for _, link := range s.links {
		if _, err := link.Write(s.batch); err != nil {
			return err
		}
	}
	return nil
}

func (s *Stream) startCopy(folder *osenv.Folder, i int) error {
	file, err := zeroFilled(folder, fmt.Sprint("bare-", i+1))
	if err != nil {
		return err
	}
	out, in, err := loopback()
	if err != nil {
		return errors.Join(err, file.Close())
	}
	s.links = append(s.links, out)
	s.running.Go(func() {
		defer file.Close()
		defer in.Close()
		s.acks <- ack{i, s.groupCommit(i, in, file)}
		// Keep reading, or the sender could block in a write and never see the error.
		_, _ = io.Copy(io.Discard, in)
	})
	return nil
}

// groupCommit is the loop of receiver i. It writes the bytes that have arrived with a single sync,
// and acknowledges each complete batch. It returns when the connection ends or the disk fails.
func (s *Stream) groupCommit(i int, in net.Conn, file osenv.File) error {
	buffer := make([]byte, groupBytes)
	for at, unacked := 0, 0; ; {
		n, err := in.Read(buffer[:min(groupBytes, fileBytes-at)])
		if err != nil {
			return err
		}
		if err := writeSynced(file, buffer[:n], int64(at)); err != nil {
			return err
		}
		at = (at + n) % fileBytes
		for unacked += n; unacked >= len(s.batch); unacked -= len(s.batch) {
			s.acks <- ack{copy: i}
		}
	}
}

// loopback returns the two ends of a TCP connection.
func loopback() (out, in net.Conn, err error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, nil, err
	}
	defer l.Close()
	if out, err = net.Dial("tcp", l.Addr().String()); err != nil {
		return nil, nil, err
	}
	if in, err = l.Accept(); err != nil {
		return nil, nil, errors.Join(err, out.Close())
	}
	return out, in, nil
}

func zeroFilled(folder *osenv.Folder, name string) (osenv.File, error) {
	file, _, err := folder.Open(name, true)
	if err != nil {
		return nil, err
	}
	zeros := make([]byte, 1<<20)
	for at := int64(0); at < fileBytes; at += int64(len(zeros)) {
		if err := file.WriteAt(at, zeros); err != nil {
			return nil, err
		}
	}
	return file, file.Sync()
}

func writeSynced(file osenv.File, data []byte, at int64) error {
	if err := file.WriteAt(at, data); err != nil {
		return err
	}
	return file.Sync()
}
