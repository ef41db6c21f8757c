package appstory

import (
	"cmp"
	"iter"
	"slices"
	"strings"
	"unicode"

	"github.com/reprise-mq/reprise/sim/internal/applog"
)

// Only the beginnings of long texts are searched.
const (
	maxMessageBytes = 8_000
	maxFieldBytes   = 1_000
)

// strength says how sure it is that a message means a record.
type strength int

const (
	byField strength = iota + 1 // a plain word or number inside its key or value
	byWhole                     // its whole key or value
	byID                        // a word of letters and digits, such as order-17
)

// mention is a place where a message names a record. The zero value is no mention.
type mention struct {
	strength strength
	at       int
}

// compare puts the stronger mention first, and then the earlier one.
func (m mention) compare(other mention) int {
	return cmp.Or(cmp.Compare(other.strength, m.strength), cmp.Compare(m.at, other.at))
}

// mentioned returns the records that a message names most surely. If it names several, such as all lost
// orders, the first stands for the rest. Among the records of one name, those with an unusual fate come first.
func mentioned(log *applog.Log, text string) []*applog.Record {
	var best mention
	var unusual, usual []*applog.Record
	m := newMessage(text)
	for _, e := range log.Events {
		for _, r := range e.Records {
			if r.Batch.Sent != e {
				break
			}
			found := m.mentions(r)
			if found.compare(best) < 0 {
				best, unusual, usual = found, nil, nil
			}
			switch {
			case found.strength == 0 || found != best:
			case len(r.Deliveries) > 1 || !r.Visible() || r.RetryOf != nil:
				unusual = append(unusual, r)
			default:
				usual = append(usual, r)
			}
		}
	}
	if len(unusual)+len(usual) > maxFollowed {
		return unusual[:min(len(unusual), 1)] // any of the usual ones would be a guess
	}
	return append(unusual, usual...)
}

// message is a text with an index of its words.
type message struct {
	text  string
	words map[string]word
}

// word is the first use of a word.
type word struct {
	at       int
	previous string
}

func newMessage(text string) message {
	m, previous := message{text[:min(len(text), maxMessageBytes)], map[string]word{}}, ""
	for at, w := range words(m.text) {
		if _, known := m.words[w]; !known {
			m.words[w] = word{at, previous}
		}
		previous = strings.ToLower(w)
	}
	return m
}

func (m message) mentions(r *applog.Record) (best mention) {
	for _, data := range [][]byte{r.Key, r.Value} {
		field := string(data[:min(len(data), maxFieldBytes)])
		for at, w := range words(field) {
			use, used := m.words[w]
			if !used {
				continue
			}
			found := mention{at: use.at}
			switch rest := field[at+len(w):]; {
			case strings.HasPrefix(rest, `":`): // the name of a JSON field
			case strings.ContainsFunc(w, unicode.IsDigit) && strings.ContainsFunc(w, unicode.IsLetter):
				found.strength = byID
			case w != field && m.hasAt(use.at-at, field):
				found.strength = byWhole
			case !m.isName(w, r.Partition.Topic):
			case w == field:
				found.strength = byWhole
			case strings.HasPrefix(rest, `"`) && strings.HasSuffix(field[:at], `"`) || strings.ContainsFunc(w, unicode.IsDigit):
				found.strength = byField
			}
			if found.compare(best) < 0 {
				best = found
			}
		}
	}
	return best
}

// hasAt reports whether a phrase stands at a position, and does not end inside a word.
func (m message) hasAt(at int, phrase string) bool {
	if at < 0 || !strings.HasPrefix(m.text[at:], phrase) {
		return false
	}
	rest := m.text[at+len(phrase):]
	return rest == "" || !isAlphanumeric(rune(rest[0]))
}

// isName reports whether a word of the message can name a record of a topic. Numbers and short words are
// mostly counts and grammar. They need a sign, as in `"17"`, `key 17`, or `order 17` for the topic orders.
func (m message) isName(w, topic string) bool {
	const minLetters, minDigits = 3, 5
	use := m.words[w]
	return len(w) >= minDigits || len(w) >= minLetters && strings.ContainsFunc(w, unicode.IsLetter) ||
		use.at > 0 && strings.ContainsRune(`"'#[{`, rune(m.text[use.at-1])) ||
		slices.Contains([]string{"key", "id", "value", "record"}, use.previous) ||
		len(use.previous) >= minLetters && strings.HasPrefix(topic, use.previous)
}

// words yields the words of a text with their positions. A word may have '-', '_', '.' and '@' inside.
func words(text string) iter.Seq2[int, string] {
	const joiners = "-_.@"
	return func(yield func(int, string) bool) {
		start := -1
		for i, c := range text + " " {
			switch {
			case start < 0 && isAlphanumeric(c):
				start = i
			case start >= 0 && !isAlphanumeric(c) && !strings.ContainsRune(joiners, c):
				if !yield(start, strings.TrimRight(text[start:i], joiners)) {
					return
				}
				start = -1
			}
		}
	}
}

func isAlphanumeric(c rune) bool { return unicode.IsLetter(c) || unicode.IsDigit(c) }
