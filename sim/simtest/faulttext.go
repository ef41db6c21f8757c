package simtest

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"time"
)

// namedSets has the sets of kinds that have a name in the text form, the larger ones first.
var namedSets = []struct {
	name string
	set  Kind
}{{"any", AnyFaults}, {"all", AnyFaults}, {"node", NodeFaults}, {"process", ProcessFaults}, {"service", ServiceFaults}, {"none", 0}}

var wordStart = regexp.MustCompile(`\B[A-Z]`)

// Text returns the kinds in the form that ParseKinds reads, such as "node,kill-after-commit".
func (k Kind) Text() string {
	var names []string
	for _, s := range namedSets {
		if s.set != 0 && k&s.set == s.set {
			names, k = append(names, s.name), k&^s.set
		}
	}
	return cmp.Or(strings.Join(append(names, k.textNames()...), ","), "none")
}

func (k Kind) textNames() (names []string) {
	for _, one := range k.Kinds() {
		names = append(names, strings.ToLower(wordStart.ReplaceAllString(one.String(), "-$0")))
	}
	return names
}

// ParseKinds reads kinds with commas between them, such as "crash,kill-after-commit". The sets are "any",
// "node", "process", "service" and "none". A minus takes kinds out again, as in "any,-deploy".
func ParseKinds(text string) (set Kind, err error) {
	for word := range strings.SplitSeq(text, ",") {
		name, without := strings.CutPrefix(strings.TrimSpace(word), "-")
		switch k, err := parseKind(name); {
		case err != nil:
			return 0, err
		case without && set == 0:
			return 0, fmt.Errorf("there is nothing to take %s from; write any,-%[1]s", k.Text())
		case without:
			set &^= k
		default:
			set |= k
		}
	}
	return set, nil
}

func parseKind(name string) (Kind, error) {
	for _, s := range namedSets {
		if strings.EqualFold(name, s.name) {
			return s.set, nil
		}
	}
	joined := strings.ReplaceAll(name, "-", "")
	for k, about := range kinds {
		if strings.EqualFold(joined, about.name) {
			return k, nil
		}
	}
	return 0, fmt.Errorf("%.40q is no kind of fault; the sets are any, node, process, service and none, and the kinds are %s", name, strings.Join(allKinds.textNames(), ", "))
}

// Text returns the fault in the form that ParseFault reads.
func (f Fault) Text() string {
	text := f.Kind.Text()
	if f.Target != "" {
		text += ",target=" + f.Target
	}
	if f.Request != "" {
		text += ",request=" + f.Request
	}
	if f.Error != "" {
		text += ",error=" + f.Error
	}
	text += fmt.Sprintf(",at=%v,for=%v", f.At, f.For)
	if !f.FromWork {
		text += ",from=start"
	}
	return text
}

// ParseFault reads a fault such as "kill-after-commit,target=worker-1,at=3s,for=500ms". Only the kind is
// required; at and for are 1s by default. The fault has FromWork set, unless the text has "from=start".
// The faults of requests also take these parts: "refuse-request,request=Heartbeat,error=NOT_COORDINATOR".
func ParseFault(text string) (f Fault, err error) {
	parts := strings.Split(text, ",")
	f = Fault{At: time.Second, For: time.Second, FromWork: true}
	if f.Kind, err = parseKind(strings.TrimSpace(parts[0])); err != nil {
		return Fault{}, err
	}
	if len(f.Kind.Kinds()) != 1 {
		return Fault{}, fmt.Errorf("%q is a set of kinds; a fault has a single kind, such as kill", f.Kind.Text())
	}
	for _, part := range parts[1:] {
		name, value, _ := strings.Cut(part, "=")
		if !f.set(strings.TrimSpace(name), strings.TrimSpace(value)) {
			return Fault{}, fmt.Errorf("cannot read %.40q in a fault; write it like kill,target=worker-1,at=3s,for=500ms", part)
		}
	}
	return f, f.check(maxNodes)
}

// set sets a field from its text form, and reports whether that is valid.
func (f *Fault) set(name, value string) bool {
	var err error
	switch {
	case name == "target" && value != "":
		f.Target = value
	case name == "request" && value != "":
		f.Request = value
	case name == "error" && value != "":
		f.Error = value
	case name == "at":
		f.At, err = time.ParseDuration(value)
	case name == "for":
		f.For, err = time.ParseDuration(value)
	case name == "from" && (value == "start" || value == "work"):
		f.FromWork = value == "work"
	default:
		return false
	}
	return err == nil
}
