package share

import "testing"

func TestBytesFollowEachChange(t *testing.T) {
	var table Table
	for _, c := range []Change{
		{Kind: Reset, Group: "a", KeepsLetters: true},
		{Kind: Reset, Group: "other"},
		{Kind: Update, Group: "a", Member: "m", Limit: 5, Steps: []Step{{0, 4, Deliver}}},
		{Kind: Update, Group: "a", Member: "m", Limit: 5, Steps: []Step{{0, 1, Reject}, {2, 3, Release}}},
		{Kind: Revoke},
		{Kind: Delete, Group: "a"},
		{Kind: Written, Group: "a", KeepsLetters: true, Letters: []Letter{{From: 0, To: 1}}},
	} {
		before := table.Bytes()
		if _, e := table.Apply(&c); e != nil || table.Bytes() == before || table.Clone().Bytes() != table.measure() {
			t.Errorf("%+v takes the table from %d to %d bytes, want %d (%v)", c, before, table.Bytes(), table.measure(), e)
		}
	}
}
