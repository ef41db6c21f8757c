//go:build linux

package tutorials

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const fence = "```"

var (
	directive = regexp.MustCompile(`^<!-- (\w+): (.+) -->$`)
	// computedPort matches an address that the test could not replace by a free one.
	computedPort = regexp.MustCompile(`127\.0\.0\.1:\d*[${]|localhost:\d`)
)

// page is a tutorial.
type page struct {
	lines []string
	steps []*step
}

// step is a block of commands, or a file to save.
type step struct {
	// line is the number of the opening fence's line, counted from 1.
	line int
	text string
	// file is where to save text. If file is "", text has commands.
	file   string
	status int
	// output is nil if the page shows none.
	output *block
}

// block is a fenced block, with what the comments before it say.
type block struct {
	// line is the number of the opening fence's line, which is also the index of the block's first line.
	line     int
	language string
	lines    []string

	file string
	// edit: the block is a diff of the file.
	edit   bool
	status int
	varies []*regexp.Regexp
}

// parse reads a page. It refuses whatever looks checked but would not be, such as a misspelt comment.
func parse(text string) (*page, error) {
	p := &page{lines: strings.Split(text, "\n")}
	next := &block{}
	for i := 0; i < len(p.lines); i++ {
		var err error
		line, number := p.lines[i], i+1
		switch {
		case strings.HasPrefix(line, "<!--"):
			err = next.note(line)
		case strings.HasPrefix(line, fence):
			length := slices.Index(p.lines[i+1:], fence)
			if length < 0 {
				return nil, fmt.Errorf("line %d: the block does not end", number)
			}
			next.line = number
			next.language = strings.TrimPrefix(line, fence)
			next.lines = p.lines[i+1 : i+1+length]
			err = p.add(next)
			next = &block{}
			i += length + 1
		case strings.HasPrefix(strings.TrimSpace(line), fence):
			err = errors.New("an indented block is not tested")
		case line != "" && next.hasNotes():
			err = errors.New("a block must follow the comment")
		}
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", number, err)
		}
	}
	if next.hasNotes() {
		return nil, errors.New("a block must follow the last comment")
	}
	if len(p.steps) == 0 {
		return nil, errors.New("the page has no commands")
	}
	return p, nil
}

func (p *page) add(b *block) error {
	text := strings.Join(b.lines, "\n") + "\n"
	isCommands := b.file == "" && b.language == "sh"
	isOutput := b.file == "" && b.language == "text"
	switch {
	case b.language == "":
		return errors.New("the block has no language")
	case b.status != 0 && !isCommands:
		return errors.New(`"exit" belongs before commands`)
	case b.varies != nil && !isOutput:
		return errors.New(`"varies" belongs before an output`)
	case b.edit:
		return p.addEdit(b)
	case isOutput:
		return p.addOutput(b)
	case isCommands || b.file != "":
		if computedPort.MatchString(text) {
			return errors.New("write each address out, as 127.0.0.1:PORT")
		}
		p.steps = append(p.steps, &step{line: b.line, text: text, file: b.file, status: b.status})
	}
	return nil
}

// addEdit adds a step that saves the latest version of a file again, changed by a diff.
func (p *page) addEdit(diff *block) error {
	var before, after string
	for _, line := range diff.lines {
		if line == "" {
			return errors.New("a line of the diff is empty")
		}
		if line[0] != added {
			before += line[1:] + "\n"
		}
		if line[0] != removed {
			after += line[1:] + "\n"
		}
	}
	var latest string
	for _, s := range p.steps {
		if s.file == diff.file {
			latest = s.text
		}
	}
	if before == "" || strings.Count(latest, before) != 1 {
		return errors.New("the diff must fit one place of a file that the page has saved")
	}
	p.steps = append(p.steps, &step{line: diff.line, text: strings.Replace(latest, before, after, 1), file: diff.file})
	return nil
}

func (p *page) addOutput(b *block) error {
	if len(p.steps) > 0 {
		last := p.steps[len(p.steps)-1]
		if last.file == "" && last.output == nil {
			last.output = b
			return nil
		}
	}
	return errors.New("the output follows no commands")
}

// note takes in a comment that stands before the block.
func (b *block) note(comment string) (err error) {
	parts := directive.FindStringSubmatch(comment)
	if parts == nil {
		return errors.New("a comment must have the form <!-- NAME: VALUE -->")
	}
	switch name, value := parts[1], parts[2]; name {
	case "file", "edit":
		b.file = value
		b.edit = name == "edit"
	case "exit":
		b.status, err = strconv.Atoi(value)
	case "varies":
		var pattern *regexp.Regexp
		pattern, err = regexp.Compile(value)
		b.varies = append(b.varies, pattern)
	default:
		err = fmt.Errorf("%q is none of file, edit, exit and varies", name)
	}
	return err
}

func (b *block) hasNotes() bool { return b.file != "" || b.status != 0 || b.varies != nil }
