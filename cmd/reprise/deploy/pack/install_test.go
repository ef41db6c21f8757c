package main

import (
	"crypto/sha512"
	"encoding/base64"
	"encoding/json"
	"flag"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

var packages = flag.String("packages", "", "the folder with the packages for pip, npm and Maven; 'make helpers' gives it")

// enterProject changes to a new folder with copies of some files, and sets $PACKAGES.
func enterProject(t *testing.T, files string) {
	if *packages == "" {
		t.Skip("needs Python 3, npm and Maven: make helpers")
	}
	folder := t.TempDir()
	if files != "" {
		wantOutput(t, "cd .. && cp -R "+files+" '"+folder+"'")
	}
	t.Chdir(folder)
	t.Setenv("PACKAGES", *packages)
	t.Setenv("TMPDIR", t.TempDir())
}

func TestInstalledWheel(t *testing.T) {
	enterProject(t, "python/test_fixtures.py")
	wantOutput(t, `python3 -m venv venv; venv/bin/pip install --quiet --no-compile pytest confluent-kafka twine
		cp "$PACKAGES"/*.whl .; venv/bin/pip install --no-index --find-links . reprise-mq`)
	wantOutput(t, `venv/bin/twine check --strict ./*.whl`, "PASSED")
	wantOutput(t, "venv/bin/pytest --strict-markers test_fixtures.py", "7 passed")
}

func TestInstalledNPM(t *testing.T) {
	enterProject(t, "node/installed.test.mjs node/runner.spec.cjs")
	wantOutput(t, `npm init --yes; npm install jest@30 vitest@5 "$PACKAGES"/reprise-mq-*-`+npmPlatform(thisTarget)+`.tgz`)
	wantOutput(t, "node_modules/.bin/reprise-sim exec --help", "--expect")
	wantOutput(t, "node --test --test-reporter=tap installed.test.mjs", "^# pass 8$")
	wantOutput(t, "node_modules/.bin/jest --detectOpenHandles --testMatch '**/*.spec.cjs'", `1 passed`)
	wantOutput(t, "node_modules/.bin/vitest run --globals runner", `1 passed`)
}

func TestInstalledFromNPMRegistry(t *testing.T) {
	enterProject(t, "")
	t.Setenv("npm_config_registry", serveNPM(t))
	t.Setenv("npm_config_cache", t.TempDir())
	// npm warns if it has to correct a manifest.
	wantOutput(t, `for file in "$PACKAGES"/reprise-mq-*.tgz "$PACKAGES"/npm-selector-*.tgz; do npm publish --dry-run --offline "$file"; done >log 2>&1 || cat log
		grep -c 'corrected\|npm error' log || grep '^+' log`, `^0$`, `^\+ reprise-mq@.*-`+npmPlatform(thisTarget)+`$`)
	wantOutput(t, "npm init --yes; npm install --no-audit reprise-mq")
	wantOutput(t, "node_modules/reprise-mq/bin/reprise-sim exec --help; node_modules/.bin/reprise --help", "--expect", "topic")
	wantOutput(t, `node --input-type=module -e "import { startCluster } from 'reprise-mq'; console.log(await startCluster())"`,
		`bootstrapServers: '127`)
}

// serveNPM starts a registry that has the packages, and returns its URL.
func serveNPM(t *testing.T) string {
	mux := http.NewServeMux()
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	// The Helm chart is a .tgz file, too.
	files, _ := filepath.Glob(*packages + "/reprise-mq-*.tgz")
	selector, _ := filepath.Glob(*packages + "/npm-selector-*.tgz")
	files = append(files, selector...)
	versions, tags := make(map[string]any), make(map[string]string)
	for _, file := range files {
		text, err := exec.Command("tar", "xOf", file, "package/package.json").Output()
		if err != nil {
			t.Fatal(err)
		}
		var entry struct {
			npmManifest
			Dist map[string]string `json:"dist"`
		}
		data, err := os.ReadFile(file)
		if err != nil || json.Unmarshal(text, &entry) != nil {
			t.Fatalf("%s: %v\n%s", file, err, text)
		}
		entry.Version, _, _ = strings.Cut(entry.Version, "+") // as npm publish does
		if versions[entry.Version] != nil {
			t.Fatalf("a registry takes only one package of the version %s", entry.Version)
		}
		sum := sha512.Sum512(data)
		entry.Dist = map[string]string{
			"tarball":   server.URL + "/files/" + filepath.Base(file),
			"integrity": "sha512-" + base64.StdEncoding.EncodeToString(sum[:]),
		}
		versions[entry.Version] = entry
		tags[entry.PublishConfig["tag"]] = entry.Version
	}
	mux.Handle("/files/", http.StripPrefix("/files/", http.FileServer(http.Dir(*packages))))
	mux.HandleFunc("GET /"+npmName, func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(map[string]any{"name": npmName, "versions": versions, "dist-tags": tags})
	})
	return server.URL
}

func TestInstalledJar(t *testing.T) {
	enterProject(t, "java/tests/*")
	t.Setenv("XDG_CACHE_HOME", filepath.Join(t.TempDir(), "it's a cache"))
	wantOutput(t, `cd "$TMPDIR"
		mvn --batch-mode org.apache.maven.plugins:maven-install-plugin:3.1.4:install-file -Dfile="$(ls "$PACKAGES"/*.jar)"`)
	const test = `version=$(basename "$PACKAGES"/*.jar .jar); rm -rf target; mvn --batch-mode test -Dreprise=${version#reprise-junit-}`
	const passed = `Tests run: 13, Failures: 0, Errors: 0, Skipped: 0$`
	wantOutput(t, test, passed, `Spring Boot .*\(v3\.`)
	wantOutput(t, test+" -Dboot=4.2.1", passed, `Spring Boot .*\(v4\.`)
}

// Maven Central wants these files with their checksums, and these elements in the POM.
func TestInstalledBundleSuitsMavenCentral(t *testing.T) {
	enterProject(t, "")
	wantOutput(t, `jar xf "$PACKAGES"/*-bundle.zip`)
	folders, _ := filepath.Glob("io/github/reprise-mq/reprise-junit/*")
	if len(folders) != 1 {
		t.Fatalf("the bundle has the versions %q", folders)
	}
	t.Chdir(folders[0])
	version := filepath.Base(folders[0])
	t.Setenv("NAME", mavenArtifact+"-"+version)
	wantOutput(t, `for file in $NAME.jar $NAME.pom $NAME-sources.jar $NAME-javadoc.jar; do
		for sum in md5 sha1; do echo "$(cat $file.$sum)  $file" | ${sum}sum -c; done; done`)
	wantOutput(t, "jar tf $NAME-sources.jar; jar tf $NAME-javadoc.jar", `/RepriseTest\.java$`, `/RepriseTest\.html$`, `^index\.html$`)
	wantOutput(t, "cat $NAME.pom", "^  <version>"+version+"<", "^  <name>", "^  <description>", "^  <url>", "<license>", "<developer>",
		"<connection>", "<developerConnection>")
}
