package recording

import "testing"

func TestRenameRecords(t *testing.T) {
	for text, want := range map[string]string{
		"values 1099511627776 and 1099511628032 changed places":               "records c1.0 and c1.1 changed places",
		"produce 1099511627776..1099511627777 (2), 1099511628032 -> offset 3": "produce c1.0..c1.0+1 (2), c1.1 -> offset 3",
		"value 7 has the timestamp 1700000000000":                             "value 7 has the timestamp 1700000000000",
	} {
		if got := RenameRecords(text); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
