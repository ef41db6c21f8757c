package table

import (
	"strings"
	"testing"
)

func TestMedian(t *testing.T) {
	table := New("a")
	if _, ok := table.Median("row", "rate", "a"); ok {
		t.Error("no rounds have a median")
	}
	for _, step := range []struct{ add, median float64 }{{9, 9}, {1, 5}, {1000, 9}, {3, 6}} {
		table.Add("row", "a", Figure{"rate", step.add})
		if got, _ := table.Median("row", "rate", "a"); got != step.median {
			t.Errorf("after %v the median is %v, want %v", step.add, got, step.median)
		}
	}
}

func TestPrint(t *testing.T) {
	table := New("a", "b", "c")
	table.Note("one", "c", "needs Java")
	table.Add("one", "a", Figure{"rate", 1002003}, Figure{"µs", 12.34})
	table.Add("one", "b", Figure{"rate", 501000}, Figure{"µs", 0})
	table.Add("two", "b", Figure{"gap", 0.126})
	table.Note("two", "b", "failed")
	table.Note("six", "a", "failed")
	const want = `
| row | figure | a         | b               | c          |
| --- | ------ | --------- | --------------- | ---------- |
| one | rate   | 1,002,003 | 501,000 (2.00x) | needs Java |
|     | µs     | 12.3      | 0.00            |            |
| two | gap    |           | 0.13 failed     |            |
| six |        | failed    |                 |            |
`
	var got strings.Builder
	if err := table.Print(&got); err != nil || got.String() != want[1:] {
		t.Errorf("error %v, table:\n%swant:%s", err, &got, want)
	}
}

func TestCompare(t *testing.T) {
	table := New("a", "b", "c")
	table.Compare("b", "c")
	table.Compare("a", "c")
	table.Compare("b", "absent")
	table.Add("one", "b", Figure{"rate", 300}, Figure{"gap", 100})
	table.Add("one", "c", Figure{"rate", 200})
	const want = `
| row | figure | a | b   | c   | b / c |
| --- | ------ | - | --- | --- | ----- |
| one | rate   |   | 300 | 200 | 1.50x |
|     | gap    |   | 100 |     |       |
`
	var got strings.Builder
	if err := table.Print(&got); err != nil || got.String() != want[1:] {
		t.Errorf("error %v, table:\n%swant:%s", err, &got, want)
	}
}

func TestUnsoundResultsGiveNoRatio(t *testing.T) {
	table := New("a", "b", "c")
	for _, row := range []string{"one", "two"} {
		table.Add(row, "a", Figure{"rate", 400})
		table.Add(row, "b", Figure{"rate", 200})
		table.Add(row, "c", Figure{"rate", 100})
	}
	table.Note("two", "b", "not steady")
	const want = `
| row | figure | a   | b              | c           |
| --- | ------ | --- | -------------- | ----------- |
| one | rate   | 400 | 200 (2.00x)    | 100 (4.00x) |
| two | rate   | 400 | 200 not steady | 100 (4.00x) |
`
	var got strings.Builder
	if err := table.Print(&got); err != nil || got.String() != want[1:] {
		t.Errorf("error %v, table:\n%swant:%s", err, &got, want)
	}
	if svg := table.Chart("b", map[string]string{"rate": ""}); !strings.Contains(svg, ">one<") || strings.Contains(svg, ">two<") {
		t.Errorf("the chart must have only the first row:\n%s", svg)
	}
}
