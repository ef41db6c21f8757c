package conformance_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A pass is one of the two runs of a script: with the lowest or the highest served versions.
type pass int

const (
	low pass = iota
	high
)

var passes = []pass{low, high}

func (p pass) String() string { return [...]string{"low", "high"}[p] }

// A script is a file of testdata.
type script struct {
	path  string
	steps []*step
}

// A step is a line of a script, with the answers under it.
type step struct {
	place    string // file and line
	source   string // the line as written, after the comments and defaults above it
	verb     string
	options  map[string]string
	fields   []term
	captures []term
	kafka    [2]string // by pass
	reprise  [2]difference
}

// A difference is an answer that is not Kafka's on purpose. Its subject names a row of the manual.
type difference struct{ subject, answer string }

// A term is a word or a list of terms, with or without a name: a, Name=a, Name=[a b], {Name=a}.
type term struct {
	name, word string
	items      []term
}

var (
	answerLine = regexp.MustCompile(`^  (?:kafka|reprise)(?: (low|high))?(?: \((.+?)\))?: (.*)\n`)
	token      = regexp.MustCompile(`"[^"]*"|[][{}]|[^][{}\s=]+=?`)
	options    = strings.Fields("low high v to on as async soon unanswered cut extra hide show mechanism password hex ms")
)

func readScripts(t *testing.T, folder string) (scripts []*script) {
	paths, _ := filepath.Glob(filepath.Join("testdata", folder, "*.txt"))
	if len(paths) == 0 {
		t.Fatalf("testdata/%s has no scripts", folder)
	}
	for _, path := range paths {
		scripts = append(scripts, readScript(t, path))
	}
	return scripts
}

func readScript(t *testing.T, path string) *script {
	text, err := os.ReadFile(path)
	check(t, err)
	s, defaults, source := &script{path: path}, map[string]string{}, ""
	for i, line := range strings.SplitAfter(string(text), "\n") {
		if m := answerLine.FindStringSubmatch(line); m != nil {
			s.steps[len(s.steps)-1].expect(m[1], m[2], m[3])
			continue
		}
		source += line
		switch verb, rest, _ := strings.Cut(strings.TrimSpace(line), " "); verb {
		case "", "#":
		case "default":
			verbs, terms, _ := strings.Cut(rest, " ")
			for verb := range strings.SplitSeq(verbs, ",") {
				defaults[verb] = terms
			}
		default:
			next := &step{place: fmt.Sprintf("%s:%d", path, i+1), source: source, verb: verb}
			check(t, next.parse(defaults[verb]+" "+rest))
			s.steps, source = append(s.steps, next), ""
		}
	}
	return s
}

func (s *script) name() string { return strings.TrimSuffix(filepath.Base(s.path), ".txt") }

// String returns the text of the script's file.
func (s *script) String() string {
	var text strings.Builder
	for _, step := range s.steps {
		text.WriteString(step.source)
		text.WriteString(step.answerLines("kafka", [2]difference{{answer: step.kafka[low]}, {answer: step.kafka[high]}}))
		text.WriteString(step.answerLines("reprise", step.reprise))
	}
	return text.String()
}

func (s *step) answerLines(who string, answers [2]difference) string {
	var lines []string
	for _, p := range passes {
		label := who
		if s.runsIn(low) && s.runsIn(high) && answers[low] != answers[high] {
			label += " " + p.String()
		}
		if answers[p].subject != "" {
			label += " (" + answers[p].subject + ")"
		}
		if answers[p].answer != "" {
			lines = append(lines, "  "+label+": "+answers[p].answer+"\n")
		}
	}
	return strings.Join(slices.Compact(lines), "")
}

func (s *step) expect(only, subject, answer string) {
	for _, p := range passes {
		switch {
		case !s.runsIn(p) || only != "" && only != p.String():
		case subject == "":
			s.kafka[p] = answer
		default:
			s.reprise[p] = difference{subject, answer}
		}
	}
}

func (s *step) parse(text string) error {
	terms, rest := parseTerms(token.FindAllString(text, -1))
	if len(rest) > 0 {
		return fmt.Errorf("%s: a bracket too many before %q", s.place, rest)
	}
	s.options = map[string]string{}
	for _, t := range terms {
		if t.name == "" {
			t.name = t.word
		}
		switch {
		case slices.Contains(options, t.name):
			s.options[t.name] = t.word
		case strings.HasPrefix(t.name, "$"):
			s.captures = append(s.captures, t)
		case strings.IndexFunc(t.name, unicode.IsUpper) == 0:
			s.fields = append(s.fields, t)
		default:
			return fmt.Errorf("%s: unknown option %q", s.place, t.name)
		}
	}
	return nil
}

// parseTerms reads terms up to a closing bracket, and returns the tokens after it.
func parseTerms(tokens []string) (terms []term, rest []string) {
	var next term
	for len(tokens) > 0 {
		word := tokens[0]
		tokens = tokens[1:]
		switch {
		case word == "]" || word == "}":
			return terms, tokens
		case word == "[" || word == "{":
			next.items, tokens = parseTerms(tokens)
		case strings.HasSuffix(word, "="):
			next.name = strings.TrimSuffix(word, "=")
			continue
		default:
			next.word = strings.Trim(word, `"`)
		}
		terms, next = append(terms, next), term{}
	}
	return terms, nil
}

func (s *step) has(option string) bool { return s.options[option] != "" }

func (s *step) number(option string) int {
	n, _ := strconv.Atoi(s.options[option])
	return n
}

func (s *step) lists(option, field string) bool {
	return slices.Contains(strings.Split(s.options[option], ","), field)
}

func (s *step) runsIn(p pass) bool { return !s.has((high - p).String()) }

func (s *step) version(key kmsg.Key, p pass) int16 {
	if s.has("v") {
		return int16(s.number("v"))
	}
	return requests[key].versions[p]
}
