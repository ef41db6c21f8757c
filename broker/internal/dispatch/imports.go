package dispatch

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/share"
)

// checkImport refuses ranges from a backup that would undo the work of members. No coordinator sends them, so
// nothing keeps members out meanwhile, and no epoch stops a late copy.
func (p *Partition) checkImport(c *share.Change) *api.Error {
	s, begun := p.draft.Get(c.Group)
	if begun && c.Epoch == 0 && len(c.Position.Runs) > 0 && (hasLocks(s) || unsettles(s.Position, c.Position)) {
		return api.Errorf(api.Code_GROUP_NOT_EMPTY, "group %q holds records of the partition, or has finished some that would come again; stop its members, and repeat the restore", c.Group)
	}
	return nil
}

// unsettles reports whether an offset is settled in one position, but not in the next.
func unsettles(old, next share.Position) bool {
	rest := old.Runs
	for _, r := range append(slices.Clip(next.Runs), share.Run{From: next.Next, To: old.Next}) {
		for at := r.From; at < min(r.To, old.Next); {
			switch {
			case len(rest) == 0 || at < rest[0].From:
				return true
			case at < rest[0].To:
				at = rest[0].To
			default:
				rest = rest[1:]
			}
		}
	}
	return false
}
