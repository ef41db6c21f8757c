package partition

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/internal/share"
)

func shareExample() [][]byte {
	return [][]byte{command.EncodeLevel(Tag{}, 0, api.ShareLevel), EncodeShares(Tag{}, 0, (&ShareChange{Kind: ShareReset, Group: "g"}).Append(nil))}
}

func TestSharesAreSavedBesideEachOtherPart(t *testing.T) {
	for _, before := range [][][]byte{nil, transactionExample(), compactionExample(), restoreExample()} {
		if out := apply(before...).Apply(shareExample()[1]); !out.Above {
			t.Errorf("below its level, the command gives %+v", out)
		}
		if s := restored(t, apply(append(before, shareExample()...)...)); len(s.DescribeShares("", false)) != 1 {
			t.Errorf("the shares are %v", s.DescribeShares("", false))
		}
	}
}

func TestLettersAreSavedFromTheirLevelOn(t *testing.T) {
	owed := ShareChange{Kind: ShareOwed, Group: "h", Letters: []share.Letter{{From: 1, To: 3, Deliveries: 2}}}
	entry := EncodeShares(Tag{}, 0, owed.Append(nil))
	for _, before := range [][][]byte{nil, compactionExample(), restoreExample()} {
		s := apply(append(before, shareExample()...)...)
		if out := s.Apply(entry); !out.Above || s.Shares().UsesLetters() {
			t.Errorf("below its level, the command gives %+v", out)
		}
		s.Apply(command.EncodeLevel(Tag{}, 0, api.ProductionLevel))
		s.Apply(entry)
		if got := restored(t, s).Shares().Letters("h"); !slices.Equal(got, owed.Letters) {
			t.Errorf("the letters are %v, want %v", got, owed.Letters)
		}
	}
}
