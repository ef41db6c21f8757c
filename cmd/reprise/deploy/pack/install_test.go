package main

import (
	"cmp"
	"flag"
	"runtime"
	"testing"
	"time"
)

var withInstallers = flag.Bool("install", false, "install the wheel and the npm package; this needs Python 3 and npm, and downloads pytest")

func TestInstalled(t *testing.T) {
	if !*withInstallers {
		t.Skip("needs -install")
	}
	r, target := release{"0.0.7+abc", time.Now()}, runtime.GOOS+"/"+runtime.GOARCH
	binaries, folder := t.TempDir(), t.TempDir()
	t.Chdir("../../../..")
	err := cmp.Or(runGo(t.Context(), nil, "build", "-ldflags=-s", "-o", binaries, "./cmd/reprise", "./cmd/reprise-sim"),
		writeLicenses(t.Context(), binaries, target, programs...), r.writeWheel(target, binaries, folder), r.writeNPM(target, binaries, folder))
	if err != nil {
		t.Fatal(err)
	}
	wantOutput(t, "cp "+deploy+"python/test_fixtures.py '"+folder+"'")
	t.Chdir(folder)
	wantOutput(t, "npm install --prefix . --offline --no-audit ./*.tgz; node_modules/.bin/reprise-sim exec --help", "--expect")
	wantOutput(t, "python3 -m venv venv; venv/bin/pip install ./*.whl pytest confluent-kafka; venv/bin/pytest test_fixtures.py", "4 passed")
}
