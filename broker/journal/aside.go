package journal

import (
	"cmp"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/invariant"
)

// This file keeps the logs of replicas that are set aside; the package comment has their format. Each change
// is several updates in one batch, so a crash leaves all of them or none.

// MaxAside limits the logs of one group that a node can set aside.
const MaxAside = 4

const (
	asideBit   api.GroupID = 1 << 63
	placeShift             = 56
)

// IsAside reports whether an element of Groups is no raft group, but the key of a log that is set aside.
func IsAside(key api.GroupID) bool { return key&asideBit != 0 }

// Aside returns a group's logs that are set aside, that of the newest replica first.
func (j *Journal) Aside(group api.GroupID) (logs []*Image) {
	for place := range MaxAside {
		if stored := j.images[asideKey(group, place)]; stored != nil {
			logs = append(logs, stored.asLog())
		}
	}
	slices.SortFunc(logs, func(a, b *Image) int { return cmp.Compare(b.Replica, a.Replica) })
	return logs
}

// AllAside returns the logs of all groups that are set aside.
func (j *Journal) AllAside() (logs []*Image) {
	var keys []api.GroupID
	for key := range maps.Keys(j.images) { //detvet:allow maporder the keys are sorted below
		if IsAside(key) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	for _, key := range keys {
		logs = append(logs, j.images[key].asLog())
	}
	return logs
}

// Logs returns all logs of a group: that of its current replica, if that has one, and then those of Aside.
func (j *Journal) Logs(group api.GroupID) []*Image {
	if current := j.images[group]; current != nil && current.Folder != 0 {
		return append([]*Image{current}, j.Aside(group)...)
	}
	return j.Aside(group)
}

// Log returns the log of a replica, set aside or not. It returns nil if there is none.
func (j *Journal) Log(group api.GroupID, id api.ReplicaID) *Image {
	for _, log := range j.Logs(group) {
		if log.Replica == id {
			return log
		}
	}
	return nil
}

// SetAside keeps all that the journal has of a group's replica, and makes room for another replica. The replica
// must have a log and be closed, and the group must have fewer than MaxAside logs set aside.
func (j *Journal) SetAside(group api.GroupID) {
	current := j.images[group]
	key, found := j.keyOfAside(group, 0)
	if !found || current.Folder == 0 {
		invariant.Broken("journal: group %d: log %d of replica %d cannot be set aside beside %d others",
			group, current.Folder, current.Replica, len(j.Aside(group)))
	}

	destroyed := current.Destroyed
	stored := *current
	stored.Group = key
	stored.Destroyed = current.Replica
	stored.Replica = 0
	j.appendImage(&stored)
	j.Append(Update{Group: group, Destroyed: stored.Destroyed}, nil)
	if destroyed > stored.Destroyed {
		j.Append(Update{Group: group, Destroyed: destroyed}, nil) // see BringBack
	}
}

// BringBack makes a replica that was set aside the group's current one again, with its vote and its entries.
// The replica that it displaces must have no log.
func (j *Journal) BringBack(group api.GroupID, id api.ReplicaID) {
	key, found := j.keyOfAside(group, id)
	current := j.images[group]
	if !found || current != nil && current.Folder != 0 {
		invariant.Broken("journal: group %d: replica %d is not set aside, or would displace a log", group, id)
	}

	log := j.images[key].asLog()
	if current != nil && current.Destroyed > id {
		log.Destroyed = current.Destroyed // that replica must never be created again
	}
	j.Append(Update{Group: group, Forget: true}, nil)
	j.appendImage(log)
	j.Append(Update{Group: key, Forget: true}, nil)
}

// Destroy discards the state of a replica for good, whether it is set aside or not. It calls done after the sync.
func (j *Journal) Destroy(group api.GroupID, id api.ReplicaID, done func()) {
	if key, found := j.keyOfAside(group, id); found {
		j.Append(Update{Group: key, Forget: true}, done)
		return
	}
	j.Append(Update{Group: group, Destroyed: id}, done)
}

// keyOfAside returns the key under which a replica is set aside. For replica 0 it returns a free key.
func (j *Journal) keyOfAside(group api.GroupID, id api.ReplicaID) (key api.GroupID, found bool) {
	for place := range MaxAside {
		key = asideKey(group, place)
		var holder api.ReplicaID
		if stored := j.images[key]; stored != nil {
			holder = stored.Destroyed
		}
		if holder == id {
			return key, true
		}
	}
	return 0, false
}

func asideKey(group api.GroupID, place int) api.GroupID {
	return asideBit | api.GroupID(place)<<placeShift | group
}

// appendImage adds an image under a key that the journal does not have.
func (j *Journal) appendImage(i *Image) {
	for _, u := range i.asUpdates() {
		j.Append(u, nil)
	}
}

// asLog returns a stored image as it was before it was set aside.
func (i *Image) asLog() *Image {
	log := *i
	log.Group = i.Group & (1<<placeShift - 1)
	log.Replica = i.Destroyed
	log.Destroyed = 0
	return &log
}
