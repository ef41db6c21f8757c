package main

import "testing"

func TestSecondPeerSecret(t *testing.T) {
	t.Chdir(t.TempDir())
	for text, want := range map[string]string{"a": "", "a\n \n": "", "a\n# since May\n": "", "a\r\nb\r\n": "b", "a\nb\nc": "b"} {
		saveText(t, "secret", text)
		if first, second, err := readPeerSecrets("secret"); first != "a" || second != want || err != nil {
			t.Errorf("%q: %q and %q, error %v", text, first, second, err)
		}
	}
}
