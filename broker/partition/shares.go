package partition

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/internal/share"
)

// ShareChange is a change of the progress of a share group.
type ShareChange = share.Change

// The kinds of a ShareChange, for the simulator.
const (
	ShareUpdate  = share.Update
	ShareReset   = share.Reset
	ShareDelete  = share.Delete
	ShareRevoke  = share.Revoke
	ShareWritten = share.Written
	ShareOwed    = share.Owed
)

// EncodeShares makes the command with some encoded changes. It needs api.ShareLevel.
func EncodeShares(tag Tag, now api.Milliseconds, changes []byte) []byte {
	return codec.AppendBytes(command.Append(make([]byte, 0, headBytes+len(changes)), command.Head{Kind: kindShares, Tag: tag, Now: now}), changes)
}

// ShareChanges returns the changes of a command, if it has any.
func ShareChanges(data []byte) []ShareChange {
	c, _ := decode(data)
	return share.ReadChanges(c.changes)
}

// Shares returns the state's shares, which the next command changes.
func (s *State) Shares() *share.Table { return &s.shares }

// DescribeShares describes the share of a group, or with "" those of all groups.
func (s *State) DescribeShares(group string, withRanges bool) (list []*api.ShareInfo) {
	if group == "" {
		for _, one := range s.shares.All() {
			list = append(list, s.describeShare(one, withRanges))
		}
	} else if one, found := s.shares.Get(group); found {
		list = append(list, s.describeShare(one, withRanges))
	}
	return list
}

func (s *State) describeShare(one share.Share, withRanges bool) *api.ShareInfo {
	info := s.shares.Describe(one, s.start, s.end, withRanges)
	info.Lag -= int64(s.leaps.Within(api.Offset(info.Next), s.end))
	return info
}

// changeShares applies each change that is valid. A leader proposes no others.
func (s *State) changeShares(encoded []byte, out *Outcome) {
	changes := share.ReadChanges(encoded)
	if changes == nil {
		out.refuse(api.Code_INVALID_REQUEST, "the changes of shares are malformed")
	}
	if s.level < levelOfShares(changes) {
		out.Above = true
		out.refuse(api.Code_INVALID_REQUEST, "the entry is no command of this version")
		return
	}
	for i := range changes {
		if _, e := s.shares.Apply(&changes[i]); e != nil {
			out.Code, out.Message = e.Code, e.Message
		}
	}
}

// levelOfShares returns the cluster level from which a log may hold some changes.
func levelOfShares(changes []share.Change) api.Level {
	for i := range changes {
		if changes[i].UsesLetters() {
			return api.ProductionLevel
		}
	}
	return api.ShareLevel
}

func (s *State) readShares(r *codec.Reader, version byte) (ok bool) {
	s.shares, ok = share.ReadTable(r)
	if ok && version > versionWithoutLetters {
		return s.shares.ReadLetters(r)
	}
	return ok && !s.shares.IsZero()
}
