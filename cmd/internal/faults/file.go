package faults

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/internal/yamlfile"
)

const (
	maxFileBytes = 1 << 20
	maxNodes     = 1000
)

// Load reads a YAML file of commands, which will run in the file's folder. docs/guides/verify.md lists its keys.
func Load(path string) (*Plan, error) {
	text, err := cli.ReadText(path, maxFileBytes)
	if err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	p, err := parse(text, dir)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return p, nil
}

func parse(text []byte, dir string) (*Plan, error) {
	root, err := yamlfile.Parse(text)
	if err != nil {
		return nil, err
	}
	sh := &shell{dir, map[int32]string{}}
	p := &Plan{check: sh.check}
	err = yamlfile.Fields{
		"faults": yamlfile.List(func(n *yaml.Node) error { return p.readFault(n, sh) }),
		"names":  yamlfile.Pairs(sh.addName), "pause": yamlfile.Scalar(p.Pause.set),
		"overlap": yamlfile.Number(&p.Overlap, maxNodes), "no-wait": yamlfile.Boolean(&p.NoWait),
		"timeout": yamlfile.Scalar(func(text string) error { return setDuration(&p.Timeout, text) }),
	}.Read(root)
	if err == nil && len(p.Faults) == 0 {
		err = errors.New("it lists no faults")
	}
	return p, err
}

func (p *Plan) readFault(n *yaml.Node, sh *shell) error {
	var f Fault
	var do, undo string
	err := yamlfile.Fields{
		"name": yamlfile.Word(&f.Name), "do": yamlfile.Word(&do), "undo": yamlfile.Word(&undo),
		"aim": yamlfile.Scalar(f.Aim.set), "nodes": yamlfile.List(yamlfile.Scalar(f.addNode)),
		"count": yamlfile.Number(&f.Count, maxNodes), "for": yamlfile.Scalar(f.Length.set),
	}.Read(n)
	switch {
	case err != nil:
		return err
	case f.Name == "" || strings.TrimSpace(do) == "" || strings.TrimSpace(undo) == "":
		err = errors.New("a fault needs name, do and undo; write undo: true if it ends by itself")
	case slices.ContainsFunc(p.Faults, func(other Fault) bool { return other.Name == f.Name }):
		err = fmt.Errorf("two faults have the name %.60q", f.Name)
	}
	f.Do, f.Undo = sh.do(do), sh.undo(undo)
	p.Faults = append(p.Faults, f)
	return yamlfile.ErrorAt(n, err)
}

func (a *Aim) set(text string) error {
	aims := []Aim{Any, Leader, Coordinator, Followers}
	if *a = Aim(text); !slices.Contains(aims, *a) {
		return fmt.Errorf("there is no aim %.60q; choose from %v, or list ids under nodes", text, aims)
	}
	return nil
}

func (f *Fault) addNode(text string) error {
	id, err := parseID(text)
	f.Nodes = append(f.Nodes, id)
	return err
}

func (s *shell) addName(node, name string) error {
	id, err := parseID(node)
	s.names[id] = name
	return err
}

func parseID(text string) (int32, error) {
	id, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return 0, fmt.Errorf("%.60q is no node id; give the broker's number", text)
	}
	return int32(id), nil
}

func (s *Span) set(text string) error {
	least, most, isRange := strings.Cut(text, "..")
	if !isRange {
		most = least
	}
	if cmp.Or(setDuration(&s.Min, least), setDuration(&s.Max, most)) != nil || s.Min > s.Max {
		return fmt.Errorf("%.60q is neither a time above 0, such as 5s, nor a range, such as 2s..8s", text)
	}
	return nil
}

func setDuration(to *time.Duration, text string) (err error) {
	if *to, err = time.ParseDuration(strings.TrimSpace(text)); err != nil || *to <= 0 {
		return fmt.Errorf("%.60q is no time above 0, such as 30s", text)
	}
	return nil
}
