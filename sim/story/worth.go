package story

// Relevance scores ("worth") of events. The explanation of a failure seldom includes an event that
// scores below 80 (aLot), and never one that scores below 10 (least).
const (
	most   = 100
	aLot   = 80
	some   = 50
	little = 20
	least  = 10
)

// candidate is a recorded event that may be included in the summary of a failure.
type candidate struct {
	event int
	text  string
	worth int
	// folded is the number of similar events, shortly before this one, that were merged into it.
	folded int
}

// tally counts how often each text has occurred. A narrator uses it to score repetitions lower.
type tally map[string]int

// lowerIfRepeated returns the text and its relevance score: worth, divided by the number of times
// that this text has occurred.
func (t tally) lowerIfRepeated(worth int, text string) (string, int) {
	t[text]++
	return text, worth / t[text]
}

// once returns the text, with its relevance score the first time and with 0 later.
func (t tally) once(worth int, text string) (string, int) {
	if t[text]++; t[text] > 1 {
		return text, 0
	}
	return text, worth
}
