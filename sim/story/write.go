package story

import (
	"fmt"
	"io"
	"strings"
	"unicode"
)

// Write prints the story. Its first and its last line are the verdict, so that it is seen wherever
// the reader looks first. The story of an application is shorter, and has the verdict once.
func (s *Story) Write(w io.Writer) error {
	if s.Application != nil {
		_, err := io.WriteString(w, s.ofApplication())
		return err
	}
	var b strings.Builder
	verdict := string(s.Verdict)
	if s.Name != "" {
		verdict += ": " + s.Name
	}
	fmt.Fprintf(&b, "%s\n%s\n", verdict, s.Headline)
	if s.Caveat != "" {
		fmt.Fprintf(&b, "%s\n", wrap(s.Caveat, columns))
	}
	if s.Detail != "" {
		fmt.Fprintf(&b, "%s\n", wrap(s.Detail, columns))
	}
	if s.Legend != "" {
		fmt.Fprintf(&b, "%s\n", wrap(s.Legend, columns))
	}
	if len(s.Facts) > 0 {
		fmt.Fprintf(&b, "(%s)\n", strings.Join(s.Facts, ", "))
	}
	if s.FaultsTitle != "" {
		writeLines(&b, s.FaultsTitle, s.Faults)
	}
	if len(s.Lines) > 0 {
		writeLines(&b, "What led there:", s.Lines)
	}
	writeLosses(&b, s.Losses)
	if len(s.Code) > 0 {
		b.WriteString("\nCall stack, the innermost function first:\n")
	}
	for _, function := range s.Code {
		fmt.Fprintf(&b, "    %s\n", function)
	}
	if s.Also != "" {
		fmt.Fprintf(&b, "\n%s\n", wrap(s.Also, columns))
	}
	if s.Cause != "" {
		fmt.Fprintf(&b, "\n%s\n", wrap("Usual cause: "+s.Cause, columns))
	} else if s.LookAt != "" {
		fmt.Fprintf(&b, "\nThe cause is often here: %s.\n", s.LookAt)
	}
	for i, c := range s.Commands {
		if i == 0 {
			b.WriteString("\n")
		}
		fmt.Fprintf(&b, "%-24s %s\n", c.For+":", c.Line)
	}
	fmt.Fprintf(&b, "\n%s\n", verdict)
	_, err := io.WriteString(w, printable(b.String()))
	return err
}

// printable replaces the characters with which a name could control a terminal.
func printable(text string) string {
	runes := []rune(text)
	for i, r := range runes {
		if unicode.IsControl(r) && r != '\n' && r != '\t' {
			runes[i] = unicode.ReplacementChar
		}
	}
	return string(runes)
}

func writeLosses(b *strings.Builder, losses []Loss) {
	const most = 2 * MaxLines
	if len(losses) > 0 {
		fmt.Fprintf(b, "\n%s\n", strings.Join(LossLines(losses[:min(len(losses), most)]), "\n"))
	}
	if more := len(losses) - most; more > 0 {
		fmt.Fprintf(b, "The page has %d more such lines.\n", more)
	}
}

func writeLines(b *strings.Builder, title string, lines []Line) {
	fmt.Fprintf(b, "\n%s\n", title)
	for _, l := range lines {
		writeLine(b, l)
	}
}

func writeLine(b *strings.Builder, l Line) {
	mark := " "
	if l.Wrong {
		mark = ">"
	}
	fmt.Fprintf(b, "%s %12s  %s\n", mark, millis(l.Micros), l.Text)
}

// millis writes microseconds as milliseconds with one decimal.
func millis(micros int64) string {
	sign, tenths := "", micros/100
	if tenths < 0 {
		sign, tenths = "-", -tenths
	}
	return fmt.Sprintf("%s%d.%d ms", sign, tenths/10, tenths%10)
}

// columns is the width at which findings are wrapped.
const columns = 100

// wrap breaks a text into lines at its spaces. A word that is longer than a line stays whole.
func wrap(text string, width int) string {
	var lines []string
	for word := range strings.FieldsSeq(text) {
		if last := len(lines) - 1; last >= 0 && len(lines[last])+1+len(word) <= width {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return strings.Join(lines, "\n")
}
