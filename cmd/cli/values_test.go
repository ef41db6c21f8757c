package cli_test

import (
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/cmd/cli"
)

// eachWay gives a setting its value on the command line, in a variable and in a file.
func eachWay(t *testing.T, name, value string) []outcome {
	t.Helper()
	variable := cli.VariableName("SETTINGS_TEST_", name)
	t.Setenv(variable, value)
	fromVariable := run(t, "")
	os.Unsetenv(variable)
	return []outcome{run(t, "", "--"+name+"="+value), fromVariable, run(t, name+": "+value)}
}

// Leading zeros do not make a number octal. A prefix that names a base does.
func TestNumbersAreDecimal(t *testing.T) {
	for value, want := range map[string]int{
		"010": 10, "0089": 89, "-010": -10, "+010": 10, "0": 0, "000": 0, "100": 100, "0_10": 10, "01_000": 1000,
		"0x010": 16, "0o10": 8, "0b010": 2,
	} {
		for way, got := range eachWay(t, "count", value) {
			if got.count != want || got.code != 0 {
				t.Errorf("%s, given in way %d: %+v", value, way, got)
			}
		}
	}
}

// This holds for every type of integer, in every subcommand, and leaves texts alone.
func TestAllIntegersAreDecimal(t *testing.T) {
	sub := &cobra.Command{Use: "sub", Run: func(*cobra.Command, []string) {}}
	flags := sub.Flags()
	small, large, list, text := flags.Int32("small", 0, ""), flags.Uint64("large", 0, ""), flags.Int64Slice("list", nil, ""), flags.String("text", "", "")
	t.Setenv("VALUES_TEST_LARGE", "020")
	cli.Variable(flags, "large", "VALUES_TEST_LARGE")
	root := cli.Group("test", "", cli.Group("group", "", sub))
	code := cli.Run(t.Context(), root, strings.Fields("group sub --small 010 --list 030,040 --text 050"))
	if code != 0 || *small != 10 || *large != 20 || (*list)[0] != 30 || (*list)[1] != 40 || *text != "050" {
		t.Errorf("exit code %d: %d %d %d %s", code, *small, *large, *list, *text)
	}
}

// A path means what it means in a shell, or is refused. One that exists is taken as it is written.
func TestPaths(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HOME", "/home/ann")
	if err := os.MkdirAll("~/old", 0o700); err != nil {
		t.Fatal(err)
	}
	const refused = ""
	for value, want := range map[string]string{
		"~/new": "/home/ann/new", "~/old": "~/old", "./~x": "./~x", "a/~/b": "a/~/b", "a$": "a$",
		"~bob/data": refused, "$HOME/data": refused, "/data/n-$(POD)": refused,
	} {
		for way, got := range eachWay(t, "data", value) {
			if got.data != want || (want == refused) != (got.code == cli.Usage && strings.Contains(got.says, "--data")) {
				t.Errorf("%s, given in way %d: %+v", value, way, got)
			}
		}
	}
	t.Setenv("HOME", "")
	if got := run(t, "data: ~/new"); got.code != cli.Usage || !strings.Contains(got.says, "$HOME") {
		t.Errorf("without a home folder: %+v", got)
	}
}
