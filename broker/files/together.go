package files

import "github.com/reprise-mq/reprise/broker/env"

// Combiner is a disk that does several syncs at a lower cost if it gets them in one call.
type Combiner interface {
	// SyncTogether has the effect of one call of env.Disk.Sync for each element, except that each sync may wait for
	// the data of all the others.
	SyncTogether(syncs []Sync)
}

// Sync has the arguments of env.Disk.Sync.
type Sync struct {
	Ticket env.Ticket
	Name   string
}

// SyncTogether calls request, which must make no other calls than Sync. It is for a caller that waits for all of
// these syncs.
func (f *Files) SyncTogether(request func()) {
	var syncs []Sync
	f.together = &syncs
	request()
	f.together = nil

	combiner, combines := f.disk.(Combiner)
	if combines && len(syncs) > 1 {
		combiner.SyncTogether(syncs)
		return
	}
	for _, s := range syncs {
		f.disk.Sync(s.Ticket, s.Name)
	}
}
