package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/security"
)

// A password is the first line of a file or of standard input, whatever encoding and line ends it
// was saved with.
func TestPasswordsAsSaved(t *testing.T) {
	for text, want := range map[string]string{
		"geheim \r\nmore":          "geheim ",
		"\ufeffgeheim":             "geheim",
		"\xff\xfep\x00w\x00\n\x00": "pw",
		"\xfe\xff\x00p\x00w\x00\r": "pw",
		"\r\ngeheim":               "",
		"\ufeff":                   "",
		"":                         "",
	} {
		file := filepath.Join(t.TempDir(), "password")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		fromFile, err := security.ReadPassword("--password-file", file)
		if fromFile != want || (err == nil) != (want != "") {
			t.Errorf("a file with %q: %q, %v", text, fromFile, err)
		}
		typed, err := newPassword("", strings.NewReader(text))
		if typed != want || (err == nil) != (want != "") {
			t.Errorf("typed %q: %q, %v", text, typed, err)
		}
	}
}
