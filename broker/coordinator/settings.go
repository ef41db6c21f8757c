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
		return api.Errorf(api.Code_NOT_READY, "the coordinator is rising to cluster level %d; retry after a pause", api.SettingsLevel)
	}
	return nil
}
