package recovery

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/meta"
)

// lostIdentity reports whether the identity of an untouched folder is damaged or missing.
func (j *job) lostIdentity() bool { return j.identity.Node == 0 }

// journalNode returns the node that the journal belongs to, or 0. Its meta replica has the node's id.
func (j *job) journalNode() api.NodeID {
	if j.journal == nil || j.journal.Image(api.MetaGroup) == nil {
		return 0
	}
	return api.NodeID(j.journal.Image(api.MetaGroup).Replica)
}

// inferIdentity completes the survey of a folder without an identity, and reports whether it could.
// The token is new, because the recovered metadata takes the tokens from the surveys.
func (in *inspector) inferIdentity() bool {
	state, ok := in.surveyedMetadata()
	if !ok {
		return false
	}
	s, random := in.survey, in.world.Random
	s.Cluster, s.Node.ID = state.Cluster(), in.journalNode()
	s.Node.Token = codec.AppendFixed(codec.AppendFixed(nil, random.Uint64()), random.Uint64())
	return s.Cluster != "" && s.Node.ID != 0
}

// surveyedMetadata returns the state of the meta group, if the survey has found a readable log of it.
func (in *inspector) surveyedMetadata() (state *meta.State, ok bool) {
	logs := in.survey.Logs
	if len(logs) == 0 || logs[0].Group != api.MetaGroup {
		return nil, false
	}
	state = meta.New()
	return state, state.Restore(logs[0].State) == nil
}
