package oauth

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"
)

const (
	// maxLookupWait is how long a login waits for a lookup. It is above every pace.least, and below the time
	// that a link has for its login.
	maxLookupWait = 3 * time.Second
	// warningPause is the least time between two warnings while lookups keep failing.
	warningPause = time.Minute
)

// pace is the range of the pause between two lookups. The pause is short only if a login waits.
type pace struct{ least, most time.Duration }

// keyring has the issuer's keys as they were last read. One goroutine does all lookups, so their rate does not
// grow with that of logins.
type keyring struct {
	load func(context.Context) (listing, error)
	log  *slog.Logger
	keys atomic.Pointer[keySet]
	// next is the lookup that has yet to begin.
	next atomic.Pointer[lookup]
	// warned is when a failure was last logged. It is zero after a success.
	warned time.Time
	// leftOut has the unusable keys of the latest listing, which are logged already.
	leftOut []unusableKey
}

// lookup is one reading of the keys.
type lookup struct {
	// wanted has an element if a login waits. done is closed once ok is set.
	wanted, done chan struct{}
	ok           bool
}

func newLookup() *lookup { return &lookup{wanted: make(chan struct{}, 1), done: make(chan struct{})} }

func newKeyring(load func(context.Context) (listing, error), log *slog.Logger) *keyring {
	r := &keyring{load: load, log: log}
	r.keys.Store(new(keySet))
	r.next.Store(newLookup())
	return r
}

func (r *keyring) current() keySet { return *r.keys.Load() }

// awaitLookup asks for a lookup, and reports whether it has succeeded within maxLookupWait.
func (r *keyring) awaitLookup() bool {
	l := r.next.Load()
	select {
	case l.wanted <- struct{}{}:
	default:
	}
	select {
	case <-l.done:
		return l.ok
	case <-time.After(maxLookupWait):
		return false
	}
}

// follow does lookups until ctx ends.
func (r *keyring) follow(ctx context.Context, p pace) {
	pause := func(length time.Duration, until <-chan struct{}) {
		select {
		case <-time.After(length):
		case <-until:
		case <-ctx.Done():
		}
	}
	for ctx.Err() == nil {
		l := r.next.Swap(newLookup())
		l.ok = r.refresh(ctx)
		close(l.done)
		pause(p.least, nil)
		pause(p.most-p.least, r.next.Load().wanted)
	}
}

// refresh reads the keys. If that fails, the known ones stay. An empty list is no failure, because an issuer
// must be able to withdraw its last key.
func (r *keyring) refresh(ctx context.Context) (ok bool) {
	listed, err := r.load(ctx)
	keys := listed.keys
	changed := false
	if err == nil {
		r.warnOfLeftOut(listed.leftOut)
		changed = r.replace(keys)
	}
	switch {
	case ctx.Err() != nil:
	case err != nil:
		r.warn(err)
	case len(keys) == 0:
		r.warn(errNoKeys)
	case changed || !r.warned.IsZero():
		r.warned = time.Time{}
		r.log.Info("the keys for tokens were read", "keys", len(keys))
	}
	return err == nil
}

// replace keeps the keys that stay, because sessions watch them, and marks the others as removed.
func (r *keyring) replace(keys keySet) (changed bool) {
	old := r.current()
	for _, k := range old {
		if i := slices.IndexFunc(keys, k.equals); i >= 0 {
			keys[i] = k
		} else {
			k.removed.Store(true)
			changed = true
		}
	}
	r.keys.Store(&keys)
	return changed || len(keys) != len(old)
}

func (r *keyring) warnOfLeftOut(leftOut []unusableKey) {
	for _, k := range leftOut {
		if !slices.Contains(r.leftOut, k) {
			r.log.Warn("a key for tokens is left out", "key", k.name, "why", k.why)
		}
	}
	r.leftOut = leftOut
}

func (r *keyring) warn(err error) {
	if time.Since(r.warned) >= warningPause {
		r.warned = time.Now()
		r.log.Warn("the keys for tokens cannot be read", "why", err, "known", len(r.current()))
	}
}
