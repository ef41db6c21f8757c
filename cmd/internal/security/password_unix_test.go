//go:build unix

package security

import (
	"fmt"
	"os"
	"testing"

	"github.com/spf13/pflag"
)

// A shell gives such a file for <(command).
func TestPasswordFromAPipe(t *testing.T) {
	out, in, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	fmt.Fprintln(in, "secret")
	in.Close()

	f, set := &Flags{}, pflag.NewFlagSet("", pflag.ContinueOnError)
	f.Register(set)
	if err := set.Parse([]string{"--user", "ann", "--password-file", fmt.Sprint("/dev/fd/", out.Fd())}); err != nil {
		t.Fatal(err)
	}
	login, err := f.Login()
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if _, password, err := login(); password != "secret" {
			t.Errorf("the password is %q, with %v", password, err)
		}
	}
}
