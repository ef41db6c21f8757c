package meta

import "github.com/reprise-mq/reprise/broker/api"

// RequestOf returns the request in a command of the log, and the nodes that its proposer took for silent.
// The request is nil for the leader's own commands, and for invalid ones.
func (s *State) RequestOf(data []byte) (request *api.Request, silent []api.NodeID) {
	c, err := decode(s.level, data)
	if err != nil {
		return nil, nil
	}
	return c.request, c.silent
}
