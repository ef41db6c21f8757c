package partition

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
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
