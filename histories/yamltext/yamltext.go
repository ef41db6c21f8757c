// Package yamltext handles the documents, aliases and merges of hand-written YAML. It opens no files,
// and does not know what their values mean.
//
// This package is not a stable API.
package yamltext

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"

	"go.yaml.in/yaml/v3"
)

// Parse returns the top value of a text's only document. See Documents.
func Parse(text []byte, maxValues int) (*yaml.Node, error) {
	switch all, err := Documents(text, maxValues); {
	case err != nil:
		return nil, err
	case len(all) == 0:
		return nil, errors.New("it is empty")
	case len(all) > 1:
		return nil, fmt.Errorf("line %d: a second document begins; remove the ---", all[1].Line)
	default:
		return all[0].Content[0], nil
	}
}

// Documents returns the documents of a text that are not empty, with each alias replaced by its value.
// An alias counts towards maxValues as all that it stands for, so it cannot multiply the caller's work.
func Documents(text []byte, maxValues int) (all []*yaml.Node, err error) {
	for decoder, left := yaml.NewDecoder(bytes.NewReader(text)), maxValues; ; {
		var next yaml.Node
		switch err := decoder.Decode(&next); {
		case errors.Is(err, io.EOF):
			return all, nil
		case err != nil:
			return nil, err
		case len(next.Content) == 0 || next.Content[0].ShortTag() == "!!null":
		case !expand(&next, &left):
			return nil, fmt.Errorf("it has more than %d values", maxValues)
		default:
			all = append(all, &next)
		}
	}
}

// expand replaces the aliases below n, which keep their lines. It returns false when no values are left.
func expand(n *yaml.Node, left *int) bool {
	for i, child := range n.Content {
		if line := child.Line; child.Kind == yaml.AliasNode {
			*child = *child.Alias
			child.Line = line
		}
		if isKey := n.Kind == yaml.MappingNode && i%2 == 0; !isKey || child.Kind != yaml.ScalarNode {
			*left--
		}
		if *left < 0 || !expand(child, left) {
			return false
		}
	}
	return true
}

// Entries visits the entries of a mapping, and then those that it merges with <<. The first value of a
// key wins. The mapping must come from Parse or Documents.
func Entries(n *yaml.Node, visit func(key, value *yaml.Node) error) error {
	visited := map[string]bool{"<<": true}
	for stack := []*yaml.Node{n}; len(stack) > 0; {
		if n, stack = stack[len(stack)-1], stack[:len(stack)-1]; n.Kind != yaml.MappingNode {
			return fmt.Errorf("line %d: expected NAME: VALUE", n.Line)
		}
		own := map[string]*yaml.Node{}
		for entry := range slices.Chunk(n.Content, 2) {
			key, value := entry[0], entry[1]
			if own[key.Value] != nil {
				return fmt.Errorf("line %d: %.60q is given twice", key.Line, key.Value)
			}
			if own[key.Value] = value; visited[key.Value] {
				continue
			}
			visited[key.Value] = true
			if err := visit(key, value); err != nil {
				return err
			}
		}
		if merged := own["<<"]; merged != nil && merged.Kind == yaml.SequenceNode {
			for _, one := range slices.Backward(merged.Content) {
				stack = append(stack, one)
			}
		} else if merged != nil {
			stack = append(stack, merged)
		}
	}
	return nil
}
