// Package yamlfile reads hand-written YAML, with aliases and merges. It ignores no key, and its errors name the line.
package yamlfile

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/histories/yamltext"
)

// maxValues limits the values of a file. An alias counts as all that it stands for.
const maxValues = 20_000

// Reader stores a YAML value. Its error names the line.
type Reader func(*yaml.Node) error

// Parse returns the only document of a text, without aliases.
func Parse(text []byte) (*yaml.Node, error) { return yamltext.Parse(text, maxValues) }

// ErrorAt adds a value's line to an error, which may be nil.
func ErrorAt(n *yaml.Node, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("line %d: %w", n.Line, err)
}

// Fields reads a mapping, and refuses the keys that it does not have.
type Fields map[string]Reader

// Read is the Reader of the mapping.
func (f Fields) Read(n *yaml.Node) error {
	names := slices.Sorted(maps.Keys(f))
	if n.Kind != yaml.MappingNode {
		return ErrorAt(n, fmt.Errorf("expected KEY: VALUE, with the keys %s", strings.Join(names, ", ")))
	}
	return yamltext.Entries(n, func(key, value *yaml.Node) error {
		if read := f[key.Value]; read != nil {
			return read(value)
		}
		if meant := cli.Similar(key.Value, names); meant != "" {
			return ErrorAt(key, fmt.Errorf("unknown key %.60q; did you mean %s?", key.Value, meant))
		}
		return ErrorAt(key, fmt.Errorf("unknown key %.60q; the keys here are %s", key.Value, strings.Join(names, ", ")))
	})
}

// Pairs reads a mapping from any names to texts.
func Pairs(set func(name, value string) error) Reader {
	return func(n *yaml.Node) error {
		return yamltext.Entries(n, func(key, value *yaml.Node) error {
			return Scalar(func(text string) error { return set(key.Value, text) })(value)
		})
	}
}

// List reads a sequence, or a single element.
func List(element Reader) Reader {
	return func(n *yaml.Node) error {
		if n.Kind != yaml.SequenceNode {
			return element(n)
		}
		for _, e := range n.Content {
			if err := element(e); err != nil {
				return err
			}
		}
		return nil
	}
}

// Phrases reads texts that may have a colon. Without quotes, YAML takes such a text for a mapping.
func Phrases(set func(string) error) Reader {
	return func(n *yaml.Node) error {
		if n.Kind != yaml.MappingNode {
			return Scalar(set)(n)
		}
		return Pairs(func(left, right string) error { return set(left + ": " + right) })(n)
	}
}

// Scalar reads a single value as it is written, so that 1.10 and 007 stay as they are.
func Scalar(set func(string) error) Reader {
	return func(n *yaml.Node) error {
		switch {
		case n.Kind != yaml.ScalarNode:
			return ErrorAt(n, errors.New("expected a single value; put quotes around a text with { }, [ ] or a colon"))
		case n.ShortTag() == "!!null":
			return ErrorAt(n, errors.New("the value is missing"))
		case n.Style&yaml.TaggedStyle != 0 && n.ShortTag() != "!!str":
			return ErrorAt(n, fmt.Errorf("the tag %q is not supported; write the value itself", n.Tag))
		}
		return ErrorAt(n, set(strings.TrimRight(n.Value, "\n")))
	}
}

// Word reads a text.
func Word(to *string) Reader {
	return Scalar(func(text string) error {
		*to = text
		return nil
	})
}

// Words reads one text or several.
func Words(to *[]string) Reader {
	return List(Scalar(func(text string) error {
		*to = append(*to, text)
		return nil
	}))
}

// Boolean reads true or false.
func Boolean(to *bool) Reader {
	return Scalar(func(text string) (err error) {
		if *to, err = strconv.ParseBool(text); err != nil {
			return fmt.Errorf("%q is neither true nor false", text)
		}
		return nil
	})
}

// Number reads a whole number from 1 to most.
func Number(to *int, most int) Reader {
	return Scalar(func(text string) (err error) {
		if *to, err = strconv.Atoi(text); err != nil || *to < 1 || *to > most {
			return fmt.Errorf("%q is no number from 1 to %d", text, most)
		}
		return nil
	})
}
