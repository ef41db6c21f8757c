package segment

import "github.com/reprise-mq/reprise/broker/files"

// writeLimit keeps a copy or a repair from outrunning the disk, whose calls wait in memory.
type writeLimit struct {
	disk *files.Files
	// queued counts the bytes since the last wait. The last of them went to lastFile.
	queued, maxQueued int
	lastFile          string
}

func newWriteLimit(log Log) writeLimit {
	return writeLimit{disk: log.Files, maxQueued: log.Limits.OrDefault().MaxLoadBytes}
}

// WhenWritable calls then when further bytes may be requested, which may be at once.
func (w *writeLimit) WhenWritable(then func()) {
	if w.queued < w.maxQueued {
		then()
		return
	}
	w.queued = 0
	// A load waits for the file's earlier calls, and costs no sync. The final sync reports their errors.
	w.disk.Load(w.lastFile, 0, 0, func([]byte, error) { then() })
}

func (w *writeLimit) noteWrite(name string, bytes int) { w.lastFile, w.queued = name, w.queued+bytes }
