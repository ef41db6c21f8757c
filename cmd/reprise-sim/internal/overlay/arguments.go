package overlay

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// ErrNoValue means that the command line ends with a flag that takes a value.
var ErrNoValue = errors.New("flag needs an argument")

// arguments is a command line of go test.
type arguments struct {
	// folder and overlay are the values of -C and -overlay. rest has all other arguments.
	folder, overlay string
	rest            []string
	// build has the flags that are needed to build the test again, and that its binary cannot look up.
	build []string
	// files has the Go files that are named in place of packages.
	files []string
}

var (
	buildFlags = strings.Fields("asmflags gcflags ldflags mod modfile overlay trimpath")
	// valueFlags take a value, which may look like a flag or a file.
	valueFlags = strings.Fields("C asmflags bench exec fuzz gccgoflags gcflags ldflags list mod modfile o overlay run skip tags toolexec")
	// overlayFlag matches a word of GOFLAGS, which may be in quotes.
	overlayFlag = regexp.MustCompile(`(?:^|\s)(?:--?overlay=(\S*)|'--?overlay=([^']*)'|"--?overlay=([^"]*)")`)
)

func parseArguments(args []string) (a arguments, err error) {
	for len(args) > 0 && !slices.Contains([]string{"-args", "--args", "--"}, args[0]) {
		words := args[:1]
		name, value, hasValue := strings.Cut(strings.TrimLeft(args[0], "-"), "=")
		if !strings.HasPrefix(args[0], "-") {
			name = ""
		}
		if !hasValue && slices.Contains(valueFlags, name) {
			if len(args) == 1 {
				return a, fmt.Errorf("%w: %s", ErrNoValue, args[0])
			}
			words, value = args[:2], args[1]
		}
		a.add(name, value, words)
		args = args[len(words):]
	}
	a.rest = append(a.rest, args...)
	return a, nil
}

// add takes the words of one flag. The name is "" for an argument that is no flag.
func (a *arguments) add(name, value string, words []string) {
	switch name {
	case "C":
		a.folder = value
	case "overlay":
		a.overlay = value
	default:
		a.rest = append(a.rest, words...)
	}
	if slices.Contains(buildFlags, name) {
		a.build = append(a.build, words...)
	}
	if name == "" && strings.HasSuffix(words[0], ".go") {
		a.files = append(a.files, words[0])
	}
}

// overlayIn returns the last value of -overlay in GOFLAGS, or "".
func overlayIn(goflags string) (path string) {
	for _, m := range overlayFlag.FindAllStringSubmatch(goflags, -1) {
		path = m[1] + m[2] + m[3]
	}
	return path
}
