package trial

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/reprise-mq/reprise/cmd/cli"
)

// maxValues limits the values of a file. An alias counts as all that it stands for.
const maxValues = 20_000

// reader stores a YAML value. Its error names the line.
type reader func(*yaml.Node) error

// parseYAML returns the only document of a text, without aliases.
func parseYAML(text []byte) (root *yaml.Node, err error) {
	for documents := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var next yaml.Node
		switch err := documents.Decode(&next); {
		case errors.Is(err, io.EOF) && root == nil:
			return nil, errors.New("it is empty")
		case errors.Is(err, io.EOF):
			return root, resolveAliases(root, new(maxValues))
		case err != nil:
			return nil, err
		case len(next.Content) == 0 || next.Content[0].ShortTag() == "!!null":
		case root != nil:
			return nil, errorAt(&next, errors.New("a second document begins; remove the ---"))
		default:
			root = next.Content[0]
		}
	}
}

func resolveAliases(n *yaml.Node, budget *int) error {
	if *budget--; *budget < 0 {
		return fmt.Errorf("it has more than %d values", maxValues)
	}
	for i, child := range n.Content {
		if child.Kind == yaml.AliasNode {
			n.Content[i] = child.Alias
		}
		if err := resolveAliases(n.Content[i], budget); err != nil {
			return err
		}
	}
	return nil
}

func errorAt(n *yaml.Node, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("line %d: %w", n.Line, err)
}

// fields reads a mapping, and refuses the keys that it does not have.
type fields map[string]reader

func (f fields) read(n *yaml.Node) error {
	names := slices.Sorted(maps.Keys(f))
	if n.Kind != yaml.MappingNode {
		return errorAt(n, fmt.Errorf("expected KEY: VALUE, with the keys %s", strings.Join(names, ", ")))
	}
	return entries(n, map[string]bool{}, func(key, value *yaml.Node) error {
		if read := f[key.Value]; read != nil {
			return read(value)
		}
		if meant := cli.Similar(key.Value, names); meant != "" {
			return errorAt(key, fmt.Errorf("unknown key %.60q; did you mean %s?", key.Value, meant))
		}
		return errorAt(key, fmt.Errorf("unknown key %.60q; the keys here are %s", key.Value, strings.Join(names, ", ")))
	})
}

// entries visits the entries of a mapping, and then those that it merges with <<. It skips visited keys.
func entries(n *yaml.Node, visited map[string]bool, visit func(key, value *yaml.Node) error) error {
	if n.Kind != yaml.MappingNode {
		return errorAt(n, errors.New("expected NAME: VALUE"))
	}
	own := map[string]*yaml.Node{}
	for entry := range slices.Chunk(n.Content, 2) {
		key, value := entry[0], entry[1]
		if own[key.Value] != nil {
			return errorAt(key, fmt.Errorf("%.60q is given twice", key.Value))
		}
		if own[key.Value] = value; key.Value == "<<" || visited[key.Value] {
			continue
		}
		visited[key.Value] = true
		if err := visit(key, value); err != nil {
			return err
		}
	}
	if merged := own["<<"]; merged != nil {
		return list(func(n *yaml.Node) error { return entries(n, visited, visit) })(merged)
	}
	return nil
}

// pairs reads a mapping from any names to texts.
func pairs(set func(name, value string) error) reader {
	return func(n *yaml.Node) error {
		return entries(n, map[string]bool{}, func(key, value *yaml.Node) error {
			return scalar(func(text string) error { return set(key.Value, text) })(value)
		})
	}
}

// list reads a sequence, or a single element.
func list(element reader) reader {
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

// phrases reads texts that may have a colon. Without quotes, YAML takes such a text for a mapping.
func phrases(set func(string) error) reader {
	return func(n *yaml.Node) error {
		if n.Kind != yaml.MappingNode {
			return scalar(set)(n)
		}
		return pairs(func(left, right string) error { return set(left + ": " + right) })(n)
	}
}

// scalar reads a single value as it is written, so that 1.10 and 007 stay as they are.
func scalar(set func(string) error) reader {
	return func(n *yaml.Node) error {
		switch {
		case n.Kind != yaml.ScalarNode:
			return errorAt(n, errors.New("expected a single value; put quotes around a text with { }, [ ] or a colon"))
		case n.ShortTag() == "!!null":
			return errorAt(n, errors.New("the value is missing"))
		case n.Style&yaml.TaggedStyle != 0 && n.ShortTag() != "!!str":
			return errorAt(n, fmt.Errorf("the tag %q is not supported; write the value itself", n.Tag))
		}
		return errorAt(n, set(strings.TrimRight(n.Value, "\n")))
	}
}

func word(to *string) reader {
	return scalar(func(text string) error {
		*to = text
		return nil
	})
}

func words(to *[]string) reader {
	return list(scalar(func(text string) error {
		*to = append(*to, text)
		return nil
	}))
}
