package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/reprise-mq/reprise/histories/yamltext"
)

// Limits of a settings file.
const maxSettingsBytes, maxSettingsValues = 1 << 20, 200_000

// plainTags are the YAML tags of values that mean what their text says. Any other tag, such as !env
// or !!binary, asks for a conversion.
var plainTags = []string{"!!str", "!!int", "!!float", "!!bool", "!!timestamp"}

// readSettings reads a settings file, and returns its values by name.
func readSettings(file string) (settings map[string]yaml.Node, err error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	data, err := io.ReadAll(io.LimitReader(f, maxSettingsBytes+1))
	if err != nil {
		return nil, err
	}
	if len(data) > maxSettingsBytes {
		return nil, fmt.Errorf("%s has more than %d bytes", file, maxSettingsBytes)
	}
	documents, err := yamltext.Documents(data, maxSettingsValues)
	for _, document := range documents {
		var next map[string]yaml.Node
		if err = document.Decode(&next); err != nil {
			break
		}
		if len(settings) == 0 {
			settings = next
		} else if len(next) > 0 { // templates leave empty documents
			return nil, fmt.Errorf("%s has a second YAML document, with %.60q; remove the --- before it", file, slices.Sorted(maps.Keys(next)))
		}
	}
	if err != nil {
		return nil, fmt.Errorf("%s is no YAML file of flags and values: %w", file, err)
	}
	return settings, nil
}

// valueOf returns a YAML value as text for a flag. The elements of a list are joined by commas.
// given is false for null, which leaves the flag unset.
func valueOf(n *yaml.Node, f *pflag.Flag) (text string, given bool, err error) {
	elements := []*yaml.Node{n}
	switch {
	case n.ShortTag() == "!!null" && f.Value.Type() == "bool":
		// A template that has lost the value of "auth" must not start a node without authentication.
		return "", false, errors.New("it has no value; write true or false")
	case n.ShortTag() == "!!null":
		return "", false, nil
	case n.Kind == yaml.SequenceNode && n.ShortTag() == "!!seq":
		elements = n.Content
	}
	var texts []string
	for _, e := range elements {
		switch {
		case e.ShortTag() == "!!null":
			return "", false, errors.New("an element of the list has no value")
		case e.Kind != yaml.ScalarNode:
			return "", false, errors.New("the value is neither a word, a number nor a list of them")
		case !slices.Contains(plainTags, e.ShortTag()):
			return "", false, fmt.Errorf("the tag %s is not supported; write the value itself", e.ShortTag())
		}
		texts = append(texts, strings.TrimRight(e.Value, "\n")) // a value after | or > ends with a new line
	}
	if len(texts) > 1 && !strings.HasSuffix(f.Value.Type(), "Slice") {
		return "", false, errors.New("it takes one value, not a list")
	}
	return strings.Join(texts, ","), true, nil
}

// findNestedFlag returns a flag that is set somewhere below n, where it has no effect, or "". It
// skips a value with an anchor, because such a value takes effect where it is merged.
func findNestedFlag(flags *pflag.FlagSet, n *yaml.Node) string {
	if n.Anchor != "" {
		return ""
	}
	for i, child := range n.Content {
		if isKey := n.Kind == yaml.MappingNode && i%2 == 0; isKey && isSetting(child.Value) && flags.Lookup(child.Value) != nil {
			return child.Value
		}
		if name := findNestedFlag(flags, child); name != "" {
			return name
		}
	}
	return ""
}

// PrintSettings prints the values of a command with Settings as a settings file. Each value that was
// given has its source in a comment. The defaults follow, commented out.
func PrintSettings(cmd *cobra.Command) error {
	given := yaml.Node{Kind: yaml.MappingNode}
	defaults := "\n# Defaults:\n"
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		switch {
		case !isSetting(f.Name) || f.Name == configFlag:
		case f.Changed:
			value := nodeOf(f)
			value.LineComment = "from " + cmp.Or(strings.Join(f.Annotations[sourceKey], ""), "the command line")
			given.Content = append(given.Content, textNode(f.Name), value)
		default:
			defaults += strings.TrimSpace("#"+f.Name+": "+f.DefValue) + "\n"
		}
	})
	text, err := yaml.Marshal(&given)
	if err == nil {
		_, err = fmt.Fprint(cmd.OutOrStdout(), string(text), defaults)
	}
	return err
}

// nodeOf is the reverse of valueOf.
func nodeOf(f *pflag.Flag) *yaml.Node {
	if list, ok := f.Value.(pflag.SliceValue); ok {
		n := &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle}
		for _, element := range list.GetSlice() {
			n.Content = append(n.Content, textNode(element))
		}
		return n
	}
	if f.Value.Type() == "string" {
		return textNode(f.Value.String())
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Value: f.Value.String()}
}

func textNode(text string) *yaml.Node {
	n := &yaml.Node{}
	n.SetString(text)
	return n
}
