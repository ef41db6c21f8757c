package recording

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/reprise-mq/reprise/histories"
)

// Naming names a record. It is RecordName for a simulated run, and ByValue for a history alone.
type Naming func(histories.Value) string

// ByValue names a record as the file of its history and the checker do.
func ByValue(v histories.Value) string { return strconv.FormatInt(int64(v), 10) }

// How the checker and the oracles mention records and clients.
var (
	valuesPattern  = regexp.MustCompile(`\b(values?|produce) \d+((\.\.|, | and | \(\d+\), )\d+)*`)
	numberPattern  = regexp.MustCompile(`\d+`)
	processPattern = regexp.MustCompile(`\bprocess \d+`)
)

// RenameRecords replaces the values in a judge's text by the names of their records.
func RenameRecords(text string) string {
	return valuesPattern.ReplaceAllStringFunc(text, func(list string) string {
		named := numberPattern.ReplaceAllStringFunc(list, func(number string) string {
			v, err := strconv.ParseInt(number, 10, 64)
			if err != nil {
				return number
			}
			return RecordName(histories.Value(v))
		})
		if named == list {
			return list
		}
		return strings.Replace(named, "value", "record", 1)
	})
}

// Renamer returns a function that gives the records and clients in a judge's text the names that
// they have in the recording. Judges know them only by their numbers in the history h.
func (r *Recording) Renamer(h *histories.History) func(string) string {
	hosts := make(map[string]string)
	for i := range r.Events {
		if e := &r.Events[i]; e.Kind == Asked {
			hosts[ProcessName(h.Events[e.Index].Process)] = e.Host
		}
	}
	return func(text string) string {
		return processPattern.ReplaceAllStringFunc(RenameRecords(text), func(process string) string { return cmp.Or(hosts[process], process) })
	}
}

// ProcessName names a client as the checker does.
func ProcessName(p histories.Process) string { return fmt.Sprintf("process %d", p) }
