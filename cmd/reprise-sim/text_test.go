package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// A history may come from anywhere. Its names neither control the terminal nor add a line, and change no verdict.
func TestNamesInHistoriesStayText(t *testing.T) {
	files, err := filepath.Glob("../../checker/testdata/*.jsonl")
	if len(files) == 0 {
		t.Fatalf("no histories: %v", err)
	}
	// Some names of notes have a meaning for the checker, so those stay as they are.
	names := regexp.MustCompile(`"(topic|group|target|subject)":"([^"]*)"`)
	const hostile = `\u001b[2J\u009b\u202e\r\nforged`
	for _, file := range files {
		changed := filepath.Join(t.TempDir(), "history.jsonl")
		if err := os.WriteFile(changed, names.ReplaceAll(contents(t, file), []byte(`"$1":"${2}`+hostile+`"`)), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, line := range []string{"check FILE", "check --all FILE", "inspect FILE", "inspect --all FILE", "convert FILE -", "convert --to edn FILE -"} {
			run := func(name string) (code int, printed string) {
				args := strings.Fields(line)
				for i := range args {
					args[i] = strings.ReplaceAll(args[i], "FILE", name)
				}
				code, stdout, stderr := call(args...)
				return code, stdout + stderr
			}
			want, _ := run(file)
			code, printed := run(changed)
			if code != want || strings.ContainsAny(printed, "\x1b\r\u009b\u202e") || strings.Contains(printed, "\nforged") {
				t.Errorf("%s of %s exits with %d, formerly %d, and prints %+q", line, file, code, want, printed)
			}
		}
	}
}
