package meta

import (
	"math"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
)

// CommandKind is one encoding of a command.
type CommandKind struct {
	// Number is the kind in the command's header.
	Number byte
	// Name is api.Request.Kind, or for the leader's own commands a name of that style. A command that later
	// cluster levels have extended has several numbers and one name.
	Name string
}

// CommandKinds lists the commands of the log, without those that only wrap another. It asks the decoder, so it
// cannot miss one.
func CommandKinds() (all []CommandKind) {
	for number := range math.MaxUint8 + 1 {
		kind := CommandKind{byte(number), ownCommands[byte(number)]}
		if q := (fields{codec.NewReader(nil)}).request(kind.Number); q != nil {
			kind.Name = q.Kind()
		}
		if kind.Name != "" {
			all = append(all, kind)
		}
	}
	return all
}

// RequestOf returns the request in a command of the log, and the nodes that its proposer took for silent.
// The request is nil for the leader's own commands, and for invalid ones.
func (s *State) RequestOf(data []byte) (request *api.Request, silent []api.NodeID) {
	c, err := decode(s.level, data)
	if err != nil {
		return nil, nil
	}
	return c.request, c.silent
}
