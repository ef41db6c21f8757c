package broker

import (
	"errors"
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/env"
)

// The file "address" has the node's last address. A node creates the file when it joins a cluster.
// The node that founded the cluster creates it when its address first changes. The file has two
// slots of 512 bytes; each change overwrites the older slot:
//
//	bytes    magic "reprise address 1"
//	uvarint  revision: the number of address changes
//	bytes    address
//	fixed    CRC-32C of the above
const (
	AddressFile  = "address"
	addressMagic = "reprise address 1"
	addressSlot  = 512
)

func (l location) encode() []byte {
	b := codec.AppendBytes(nil, addressMagic)
	b = codec.AppendUvarint(b, l.revision)
	b = codec.AppendBytes(b, string(l.at))
	return codec.AppendFixed(b, bootstrap.Sum(b))
}

// decodeLocation returns the latest address in the file, or the zero value. It skips a slot that a
// crash left half written. That loses nothing, because the node never announced the address in that
// slot.
func decodeLocation(file []byte) (latest location) {
	for len(file) > 0 {
		slot := file[:min(addressSlot, len(file))]
		file = file[len(slot):]
		r := codec.NewReader(slot)
		magic := r.String()
		l := location{revision: r.Uvarint(), at: env.Endpoint(r.String())}
		body := len(slot) - r.Len()
		if sum := r.Fixed(); r.Err() == nil && magic == addressMagic && sum == bootstrap.Sum(slot[:body]) && l.revision >= latest.revision {
			latest = l
		}
	}
	return latest
}

// DecodeAddress returns the latest address in the contents of AddressFile, or "".
func DecodeAddress(file []byte) (at env.Endpoint, revision uint64) {
	latest := decodeLocation(file)
	return latest.at, latest.revision
}

// load reads the node's last address from the disk. If that is the configured address, the node may
// act there; otherwise proveAddress decides later. load calls then() when it is done.
func (a *announcer) load(then func()) {
	a.files.Load(AddressFile, 0, 2*addressSlot, func(data []byte, err error) {
		last := decodeLocation(data)
		a.stored, a.fileExists = last, err == nil
		settle := func() {
			a.settle()
			then()
		}
		switch {
		case err != nil && !errors.Is(err, env.ErrNotExist):
			a.Fail(fmt.Errorf("read %s: %w", AddressFile, err))
		case last.at == "" && a.identity.Founded == "" && a.journal.Image(api.MetaGroup) == nil:
			// The node has just joined, and may have moved since it sent the join request. Without
			// metadata it cannot tell. So it stores its current address with revision 1, which
			// overrides the address in the join request (revision 0).
			a.store(1, settle)
		case last.at != a.cfg.Address:
			then()
		default: // rewrite the address: the node may have crashed before syncing it
			a.store(last.revision, settle)
		}
	})
}

// store writes the node's address and revision to the disk, and then calls the given function.
// The node announces a new address only after that. Otherwise it could crash, forget the address,
// and later announce another one with the same revision.
func (a *announcer) store(revision uint64, then func()) {
	if !a.fileExists {
		a.files.Create(AddressFile, 2*addressSlot)
		a.fileExists = true
	}
	a.files.WriteAt(AddressFile, int64(revision%2)*addressSlot, location{at: a.cfg.Address, revision: revision}.encode())
	bootstrap.Sync(a.files, AddressFile, a.Fail, func() {
		a.directory.revision = revision
		then()
	})
}
