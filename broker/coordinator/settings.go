package coordinator

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/transaction"
)

// followSettings proposes the cluster's settings if the shard has older ones.
func (s *Shard) followSettings() {
	m := s.cluster.Meta()
	if s.settingsProposed || s.state.Level() < api.SettingsLevel || m.SettingsVersion() <= s.state.Settings().Version {
		return
	}
	minutes, _ := m.Setting(meta.OffsetMinutes)
	next := consumergroup.Settings{Version: m.SettingsVersion(), Retention: api.Milliseconds(minutes) * 60_000}
	s.settingsProposed = true
	s.log.Propose(func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
		return consumergroup.EncodeSettings(tag, now, next), nil
	}, func(*api.Response) { s.settingsProposed = false })
}

// checkTimeout refuses a transaction timeout that the cluster does not allow.
func (s *Shard) checkTimeout(timeout api.Milliseconds) *api.Error {
	m := s.cluster.Meta()
	if e := transaction.CheckTimeoutAt(m.Level(), timeout); e != nil {
		return e
	}
	if most, _ := m.Setting(meta.LongestTransaction); timeout < 1 || int64(timeout) > most {
		return api.Errorf(api.Code_INVALID_TRANSACTION_TIMEOUT, "the timeout of a transaction is from 1 to %d ms, not %d; see the cluster's setting %s",
			most, timeout, meta.LongestTransaction)
	}
	if transaction.CheckTimeoutAt(s.state.Level(), timeout) != nil {
		return risingTo(api.SettingsLevel)
	}
	return nil
}

// checkClassicJoin refuses a join that is invalid, or whose session timeout the cluster does not allow.
func (s *Shard) checkClassicJoin(q *api.ClassicJoinRequest) *api.Error {
	m := s.cluster.Meta()
	least, _ := m.Setting(meta.ShortestSession)
	most, _ := m.Setting(meta.LongestSession)
	if session := int64(q.GetSessionMs()); session < least || session > most {
		return api.Errorf(api.Code_INVALID_SESSION_TIMEOUT, "a session timeout is from %d to %d ms, not %d; see the cluster's settings %s and %s",
			least, most, session, meta.ShortestSession, meta.LongestSession)
	}
	e := consumergroup.CheckClassicJoin(s.state.Level(), q)
	if e.GetCode() == api.Code_INVALID_SESSION_TIMEOUT {
		return risingTo(api.ShareLevel)
	}
	return e
}

func risingTo(level api.Level) *api.Error {
	return api.Errorf(api.Code_NOT_READY, "the coordinator is rising to cluster level %d; retry after a pause", level)
}

// timing returns what a group's configs say for the members that cannot choose a session timeout. Only the
// leader needs it, so it does not go through the shard's log.
func (s *Shard) timing(group string) meta.Timing {
	config := s.cluster.Meta().GroupConfig(group)
	if s.state.IsShare(group) {
		return config.Share
	}
	return config.Consumer
}

// tellTiming adds the time of the next heartbeat to an answer, unless that is nil.
func (s *Shard) tellTiming(who sender, out *api.ConsumerBeatResponse) {
	if out == nil {
		return
	}
	t := s.timing(who.group)
	out.HeartbeatMs = int32(t.Heartbeat)
	if m := s.touch(who); m != nil {
		m.promised = t.Session
	}
}
