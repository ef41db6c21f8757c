package segment

import (
	"errors"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// This file has what is done to a closed log that may end with forecasts; see the package comment.

// MayBeForecast reports whether a frame of this kind is ever written with a header before it is applied.
func (fr *Frame) MayBeForecast() bool {
	return fr.Kind != KindState && fr.Type == raftpb.EntryNormal && len(fr.Data) > 0
}

// Hide durably erases the header before the extent, so that Open ends the log there.
func (x Extent) Hide(log Log, done func(error)) {
	name := fileName(log.Folder, x.Segment)
	log.Files.Load(name, x.Position-headerBytes, headerBytes, func(data []byte, err error) {
		// A file that is lost or too short ends the log already, and a write would only lengthen it.
		if errors.Is(err, env.ErrNotExist) || err == nil && len(data) < headerBytes {
			done(nil)
			return
		}
		// A header that reads as zeros is erased too, because the zeros may be only in the page cache.
		log.Files.WriteAt(name, x.Position-headerBytes, noHeader)
		log.Files.Sync(name, func(err error) { done(wrap("sync", name, err)) })
	})
}

// SurelyApplied passes on the highest index that the files of a log prove to be applied, whatever forecasts they
// have. Of the frames, it reads only those from an extent on. What it cannot read proves nothing.
func SurelyApplied(log Log, from Extent, done func(api.Index)) {
	log.Files.List(log.Folder, func(entries []env.FileInfo, _ error) {
		found := segmentsIn(log.Folder, entries)
		i := slices.IndexFunc(found, func(f File) bool { return f.Segment == from.Segment })
		if i < 0 {
			done(0)
			return
		}

		// A segment is named after an applied entry, and a summary has the index of one.
		applied := found[len(found)-1].Segment
		loadHeader(log, log.Folder+summaryName, 0, func(summary Frame) {
			lastWithoutForecast(log, from, found[i].Length, func(last api.Index) {
				done(max(applied, summary.Index, last))
			})
		})
	})
}

// lastWithoutForecast passes on the last entry between an extent and the end of its file that cannot be a forecast, or 0.
func lastWithoutForecast(log Log, from Extent, end int64, done func(api.Index)) {
	name := fileName(log.Folder, from.Segment)
	start := from.Position - headerBytes
	loadHeader(log, name, start, func(first Frame) {
		if first.Index != from.Index || start > end {
			done(0)
			return
		}

		var last api.Index
		w := &walk{
			f:     log.Files,
			group: log.Group,
			name:  name,
			at:    place{start, first.Index, first.Base},
			end:   end,
			load:  log.Limits.OrDefault().MaxLoadBytes,
			done:  func(error) { done(last) },
		}
		w.visit = func(_ place, _ []byte, frames []Frame) bool {
			for i := range frames {
				if !frames[i].MayBeForecast() {
					last = frames[i].Index
				}
			}
			return true
		}
		w.loadNext(0)
	})
}

// loadHeader passes on the frame at a position without its data, or a zero frame if no valid header is there.
func loadHeader(log Log, name string, position int64, done func(Frame)) {
	log.Files.Load(name, position, headerBytes, func(data []byte, _ error) {
		h, _ := decodeHeader(log.Group, data)
		done(h.frame)
	})
}
