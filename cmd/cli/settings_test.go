package cli_test

import (
	"bytes"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"golang.org/x/text/encoding/unicode"

	"github.com/reprise-mq/reprise/cmd/cli"
)

// outcome holds the settings that a command received, and its result.
type outcome struct {
	level string
	join  []string
	count int
	auth  bool
	data  string
	code  int
	says  string
}

func run(t *testing.T, file string, args ...string) outcome {
	t.Helper()
	var out outcome
	cmd := &cobra.Command{Use: "test", RunE: func(*cobra.Command, []string) error { return nil }}
	cmd.Flags().StringVar(&out.level, "log-level", "info", "")
	cmd.Flags().StringSliceVar(&out.join, "join", nil, "")
	cmd.Flags().IntVar(&out.count, "count", 1, "")
	cmd.Flags().BoolVar(&out.auth, "auth", false, "")
	cmd.Flags().StringVar(&out.data, "data", "", "a `folder`")
	cli.Settings(cmd, "SETTINGS_TEST_")
	if file != "" {
		path := filepath.Join(t.TempDir(), "settings.yaml")
		if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		args = append(args, "--config", path)
	}
	var errors bytes.Buffer
	cmd.SetErr(&errors)
	out.code = cli.Run(t.Context(), cmd, args)
	out.says = errors.String()
	return out
}

// The command line takes precedence over the environment, the environment over the file, and the
// file over the defaults.
func TestPrecedence(t *testing.T) {
	const file = "log-level: debug\njoin: [a:1, b:2]\ncount: 3\n"
	if got := run(t, ""); got.level != "info" || got.count != 1 || got.code != 0 {
		t.Errorf("by itself: %+v", got)
	}
	if got := run(t, file); got.level != "debug" || got.count != 3 || strings.Join(got.join, " ") != "a:1 b:2" || got.code != 0 {
		t.Errorf("from the file: %+v", got)
	}
	t.Setenv("SETTINGS_TEST_LOG_LEVEL", "warn")
	t.Setenv("SETTINGS_TEST_JOIN", "c:3")
	if got := run(t, file); got.level != "warn" || got.count != 3 || strings.Join(got.join, " ") != "c:3" {
		t.Errorf("from the environment: %+v", got)
	}
	if got := run(t, file, "--log-level", "error"); got.level != "error" || got.count != 3 {
		t.Errorf("from the command line: %+v", got)
	}
}

// An environment variable that is set but empty takes precedence over the file, too.
func TestEmptyVariable(t *testing.T) {
	t.Setenv("SETTINGS_TEST_JOIN", "")
	if got := run(t, "join: [a:1]"); len(got.join) != 0 || got.code != 0 {
		t.Errorf("%+v", got)
	}
}

// An environment variable can name the settings file.
func TestConfigFromTheEnvironment(t *testing.T) {
	path := filepath.Join(t.TempDir(), "settings.yaml")
	if err := os.WriteFile(path, []byte("count: 5"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("SETTINGS_TEST_CONFIG", path)
	if got := run(t, ""); got.count != 5 {
		t.Errorf("%+v", got)
	}
}

// A settings file may be in UTF-16, or begin with a byte order mark.
func TestSettingsAsSaved(t *testing.T) {
	for _, order := range []unicode.Endianness{unicode.LittleEndian, unicode.BigEndian} {
		file, err := unicode.UTF16(order, unicode.UseBOM).NewEncoder().String("log-level: warn\r\n\r\ncount: 3")
		if err != nil {
			t.Fatal(err)
		}
		if got := run(t, file); got.level != "warn" || got.count != 3 || got.says != "" {
			t.Errorf("%q: %+v", file, got)
		}
	}
	if got := run(t, "\ufeffcount: 1e3\nlog-level: 1.0\n"); got.level != "1.0" || got.count != 1000 {
		t.Errorf("numbers: %+v", got)
	}
	got := run(t, "team: {name: x}\nnotes: [y]\ncount: 3\n")
	if got.code != 0 || got.count != 3 || !strings.HasSuffix(got.says, `settings.yaml: unknown settings, passed over: ["notes" "team"]`+"\n") {
		t.Errorf("unknown settings: %+v", got)
	}
}

// A settings file means what it means in YAML.
func TestSettingsAreYAML(t *testing.T) {
	for file, want := range map[string]outcome{
		"log-level: null\ncount: ~\ndata: NULL\njoin:":      {level: "info", count: 1},
		"log-level: 'null'\ndata: !!str null":               {level: "null", count: 1, data: "null"},
		"---\n# nothing\n---\nauth: True\n---\n":            {level: "info", count: 1, auth: true},
		"log-level: &a x\ndata: *a\njoin: [*a, y]":          {level: "x", count: 1, data: "x", join: []string{"x", "y"}},
		"base: &b {auth: true, count: 2}\n<<: *b\ncount: 3": {level: "info", count: 3, auth: true},
		"data: |\n  folder\nlog-level: no\n":                {level: "no", count: 1, data: "folder"},
	} {
		got := run(t, file)
		if want.says = got.says; !reflect.DeepEqual(got, want) {
			t.Errorf("%q: %+v, want %+v", file, got, want)
		}
	}
}

// An invalid setting is a usage error. The error says where the setting came from.
func TestBadSettings(t *testing.T) {
	for file, says := range map[string]string{
		"log_level: warn":       `"log_level" is no flag of this command; did you mean log-level?`,
		"account: 1":            `did you mean count?`,
		"config: other":         `"config" cannot be set in a file`,
		"count: many":           "settings.yaml: count",
		"count: {a: 1}":         "neither a word, a number nor a list",
		"join: [[a], b]":        "neither a word, a number nor a list",
		"join: [a, ~]":          "join: an element of the list has no value",
		"data: [a, b]":          "data: it takes one value, not a list",
		"data: !env DATA":       "data: the tag !env is not supported",
		"data: !!binary YQ==":   "data: the tag !!binary is not supported",
		"data: ${DATA}":         "variables in a path are not expanded",
		"auth:":                 "auth: it has no value",
		"auth: yes":             "settings.yaml: auth",
		"node: {a: [auth: 1]}":  `auth has no effect below "node"`,
		"a: 1\n---\nauth: true": `second YAML document, with ["auth"]`,
		"a: 1\n...\nauth: true": "no YAML file of flags and values",
		"a: 1\n---\nauth":       "no YAML file of flags and values",
		"[1, 2]":                "no YAML file of flags and values",
		"count: 1\ncount: 2":    "no YAML file of flags and values",
		"log-level: [\x00: }":   "no YAML file of flags and values",
	} {
		if got := run(t, file); got.code != cli.Usage || !strings.Contains(got.says, says) {
			t.Errorf("%q: exit code %d, %s", file, got.code, got.says)
		}
	}
	if got := run(t, "", "--config", filepath.Join(t.TempDir(), "none")); got.code != cli.Usage || !strings.Contains(got.says, "--config") {
		t.Errorf("a file that is not there: %+v", got)
	}
	if got := run(t, strings.Repeat("# comment\n", 1<<17)); got.code != cli.Usage || !strings.Contains(got.says, "more than 1048576 bytes") {
		t.Errorf("a large file: %+v", got)
	}
	t.Setenv("SETTINGS_TEST_COUNT", "many")
	if got := run(t, ""); got.code != cli.Usage || !strings.Contains(got.says, "SETTINGS_TEST_COUNT") {
		t.Errorf("a bad variable: %+v", got)
	}
}
