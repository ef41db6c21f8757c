package main

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/reprise-mq/reprise/cmd/cli"
)

// table prints aligned columns. It is no io.Writer, so that every cell goes through row.
type table struct{ columns *tabwriter.Writer }

// newTable makes a table with a heading.
func newTable(out io.Writer, heading ...string) table {
	t := table{tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)}
	fmt.Fprintln(t.columns, strings.Join(heading, "\t"))
	return t
}

// quoted is a cell that is always in quotes, so that it cannot be mistaken for a word such as "default".
type quoted string

// row adds a row. It quotes each cell that could add a row or a column, because clients choose many of the texts.
func (t table) row(cells ...any) {
	texts := make([]string, len(cells))
	for i, cell := range cells {
		if name, ok := cell.(quoted); ok {
			texts[i] = strconv.Quote(string(name))
		} else {
			texts[i] = cli.Printable(fmt.Sprint(cell))
		}
	}
	fmt.Fprintln(t.columns, strings.Join(texts, "\t"))
}

// Flush prints the table.
func (t table) Flush() error { return t.columns.Flush() }
