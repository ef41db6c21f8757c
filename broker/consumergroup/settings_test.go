package consumergroup

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/transaction"
)

func TestOffsetsLastAsTheNewestSettingsSay(t *testing.T) {
	const minute = 60_000
	s, tag := New(api.SettingsLevel, 1<<20), command.Tag{}
	s.Apply(EncodeCommit(tag, 0, "g", Commit{Offsets: []Offset{{Partition: Partition{Topic: 1}, Offset: 7}}}))
	s.Apply(EncodeSettings(tag, 0, Settings{Version: 2, Retention: 3 * minute}))
	for minutes := range api.Milliseconds(4) {
		s.Apply(EncodeSettings(tag, minutes*minute, Settings{Version: 1, Retention: minute}))
		if err := s.Restore(s.Save()); err != nil || (len(s.Offsets("g")) > 0) != (minutes < 3) {
			t.Errorf("after %d minutes the group has %v (%v)", minutes, s.Offsets("g"), err)
		}
	}
}

func TestSettingsAndLongTimeoutsNeedTheirLevel(t *testing.T) {
	long := &transaction.Command{Action: transaction.Init, Name: "x", Timeout: 900_001, Epochs: 9, Spare: 1}
	for refusal, entry := range map[api.Code][]byte{
		api.Code_INVALID_REQUEST:             EncodeSettings(command.Tag{}, 0, Settings{Version: 1, Retention: 1}),
		api.Code_INVALID_TRANSACTION_TIMEOUT: EncodeTransaction(command.Tag{}, 0, long),
	} {
		if below, at := New(api.SettingsLevel-1, 1).Apply(entry), New(api.SettingsLevel, 1).Apply(entry); below.Code != refusal || at.Code != api.Code_OK {
			t.Errorf("%v below the level and %v at it, want %v and OK", below.Code, at.Code, refusal)
		}
	}
}
