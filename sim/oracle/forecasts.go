package oracle

import (
	"fmt"
	"path"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/sim/disk"
)

// A forecast is a frame that a node writes whole before its journal has the entry. If the forecast holds, the
// node applies the entry without any write. So the oracle does not read such a frame until the node reports it
// applied, and then checks it like any other. Until then, no start of the node may take the frame for applied.

// ForecastExposed: a start could take a frame for applied that was only written ahead.
const ForecastExposed Name = "forecast-exposed"

// headerBytes is the size of a frame's header.
const headerBytes = 42

// forecast identifies a forecast by its header, because a power failure may bring back one that was overwritten.
type forecast struct {
	file   string
	header [headerBytes]byte
}

// awaited is a forecast whose entry the running node may yet apply.
type awaited struct {
	forecast
	index    api.Index
	position int64
}

// Traced must be called with each event that a node reports, at once.
func (o *Oracle) Traced(name env.Endpoint, e trace.Event) {
	held := e.Name == "forecasts held"
	if !held && e.Name != "forecast corrected" {
		return
	}
	h := o.hosts.byName[name]
	im := h.durable.image(e.Group)
	if im == nil {
		return
	}
	folder := folderName(e.Group, im.replica, im.folder)
	all := h.awaited[folder]
	if !held {
		h.awaited[folder] = slices.DeleteFunc(all, func(a awaited) bool { return a.index == e.Index })
		return
	}

	n := 0
	for ; n < len(all) && all[n].index <= e.Index; n++ {
		delete(h.forecasts, all[n].forecast)
	}
	h.awaited[folder] = all[n:]
	if n > 0 {
		o.readSegment(h, all[n-1].file, true)
	}
}

// noteForecasts follows a change of a segment file. It must be called before the oracle reads the result.
func (o *Oracle) noteForecasts(h *host, op disk.Operation) {
	if !h.writesAhead {
		return
	}
	folder := path.Dir(op.Name) + "/"
	if op.Kind != disk.Write {
		gone := func(a awaited) bool { return a.file == op.Name && a.position >= op.Position }
		h.awaited[folder] = slices.DeleteFunc(h.awaited[folder], gone)
		return
	}
	written, isHeader := forecastAt(op.Name, op.Data, 0)
	if !isHeader {
		return
	}

	id, _ := segmentOf(op.Name)
	f, rest, err := segment.DecodeFrame(id, op.Data)
	im := h.written.image(id)
	isEntry := err == nil && len(rest) == 0 && f.Kind != segment.KindState
	if !isEntry || im == nil || !h.isWrittenAhead(im, op, &f) {
		delete(h.forecasts, written) // after a restart, the node may apply the entry in the usual way
		return
	}
	h.forecasts[written] = true
	h.awaited[folder] = append(h.awaited[folder], awaited{written, f.Index, op.Position})

	g := o.logOf(id, replicaOf(op.Name))
	if len(im.extents) > 0 && g.last() > 0 && g.machine.Level() < api.ProductionLevel && !o.excusesGap(h, g) {
		o.fail(AboveLevel, h.about(id, DirectWrites, Levels).At(f.Index),
			"%s writes entry %d of group %d ahead with its header, which needs level %d, but the log has level %d",
			h.name, f.Index, id, api.ProductionLevel, g.machine.Level())
	}
	if !f.MayBeForecast() {
		o.fail(ForecastExposed, h.about(id, DirectWrites).At(f.Index).File(op.Name),
			"%s writes entry %d of group %d ahead with its header, although such an entry can have no extent",
			h.name, f.Index, id)
	}
}

// isWrittenAhead reports whether a frame that a node writes to a file cannot be applied yet. Either the replica's
// journal lacks the entry, or an earlier entry still has an empty header.
func (h *host) isWrittenAhead(im *image, op disk.Operation, f *segment.Frame) bool {
	file := op.Name
	id, _ := segmentOf(file)
	isCurrent := path.Dir(file)+"/" == folderName(id, im.replica, im.folder)
	if isCurrent && !im.holds(f.Index, f.Term) {
		return true
	}
	// Another folder may have a copy that the replica has installed just now.
	zerosAreDamage := isCurrent && h.disk.Had(disk.Damage|disk.FailedWrite, file)
	end := h.parsed[file].bytes
	return op.Position > end && isEmptyHeader(h.disk.Contents(file), end) && !zerosAreDamage
}

// checkForecastsHidden checks that a start with the journal im would not reach a forecast. A start ends the log at
// the journal's first extent, or before it at the first empty header. Such a header must be durable by the time
// the journal is written.
func (o *Oracle) checkForecastsHidden(h *host, id api.GroupID, im *image, writesJournal bool) {
	if len(h.forecasts) == 0 || im == nil || im.folder == 0 {
		return
	}
	file, read := h.endOfApplied(folderName(id, im.replica, im.folder), im.checkpoint.Segment)
	index := read.last + 1
	if len(im.extents) > 0 && im.extents[0].Index <= index {
		return
	}

	wrong := ""
	seen := h.disk.Contents(file)
	if next, _ := forecastAt(file, seen, read.bytes); h.forecasts[next] {
		wrong = "has a header there"
	} else if platter := h.disk.Platter(file); writesJournal && isEmptyHeader(seen, read.bytes) {
		if _, _, err := segment.DecodeFrame(id, platter[min(read.bytes, int64(len(platter))):]); err == nil {
			wrong = "has not synced the erasure of its header"
		}
	}
	if wrong != "" && !o.excusesFile(h, disk.Damage|disk.FailedWrite, file) {
		o.fail(ForecastExposed, h.about(id, DirectWrites).At(index).File(file),
			"%s: entry %d of group %d is only written ahead, and no extent of the journal hides it from a start, but %s %s",
			h.name, index, id, file, wrong)
	}
}

// endOfApplied follows a log from a segment on, to the file in which the oracle's reading has stopped.
func (h *host) endOfApplied(folder string, from api.Index) (string, extent) {
	for {
		file := fmt.Sprintf("%s%020d.seg", folder, uint64(from))
		read := h.parsed[file]
		next := fmt.Sprintf("%s%020d.seg", folder, uint64(read.last))
		whole := read.bytes == int64(len(h.disk.Contents(file)))
		if !whole || read.last <= from || h.parsed[next].bytes == 0 {
			return file, read
		}
		from = read.last
	}
}

// hidesFirstExtent reports whether a write erases the header of the journal's first extent, as a start does.
func (h *host) hidesFirstExtent(op disk.Operation) bool {
	id, _ := segmentOf(op.Name)
	im := h.written.image(id)
	if im == nil || len(im.extents) == 0 || len(op.Data) != headerBytes || !isEmptyHeader(op.Data, 0) {
		return false
	}
	x := im.extents[0]
	return im.fileOf(id, x) == op.Name && x.Position == op.Position+headerBytes
}

// forecastAt returns the header at a position of a file's data. It returns false if the data ends sooner.
func forecastAt(file string, data []byte, position int64) (forecast, bool) {
	if position+headerBytes > int64(len(data)) {
		return forecast{}, false
	}
	return forecast{file, [headerBytes]byte(data[position:])}, true
}

func isEmptyHeader(data []byte, position int64) bool {
	f, whole := forecastAt("", data, position)
	return whole && f == forecast{}
}
