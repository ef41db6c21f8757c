package effects

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/prng"
)

func TestMigrationsKeepTheRules(t *testing.T) {
	for seed := range uint64(50) {
		level := api.SettingsLevel + api.Level(seed)%(api.HighestLevel-api.SettingsLevel+1)
		if err := RehearseMigration(level, prng.New(seed)); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

func TestMigrationFindsWrongReaders(t *testing.T) {
	for want, spoil := range map[string]func(*player){
		// To the others, this is a coordinator that has forgotten what a member reads.
		"still reads": func(p *player) {
			p.reads = []int32{0}
			p.step = func() {}
		},
		"does not end": func(p *player) {
			p.join()
			p.step = func() {}
		},
	} {
		m := newMigration(api.HighestLevel, prng.New(1))
		spoil(m.players[0])
		m.settle()
		if m.err == nil || !strings.Contains(m.err.Error(), want) {
			t.Errorf("got %v, want an error with %q", m.err, want)
		}
	}
}
