package main

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strings"
)

// wheelPlatforms has the platform tags of each target. A static binary runs with glibc and with musl.
var wheelPlatforms = map[string][]string{
	"linux/amd64":  {"manylinux2014_x86_64", "musllinux_1_1_x86_64"},
	"linux/arm64":  {"manylinux2014_aarch64", "musllinux_1_1_aarch64"},
	"darwin/amd64": {"macosx_12_0_x86_64"},
	"darwin/arm64": {"macosx_12_0_arm64"},
}

const wheelMetadata = `Metadata-Version: 2.1
Name: reprise-mq
Version: %s
Summary: %s
License: Apache-2.0
Classifier: Framework :: Pytest
Requires-Python: >=3.15
Project-URL: Source, ` + homepage + `
Description-Content-Type: text/markdown

` + readme

// writeWheel writes a Python wheel to a folder. An installer puts its scripts, which are the binaries, on
// the PATH. The format is that of PEP 427.
func (r release) writeWheel(target, binaries, folder string) error {
	name := "reprise_mq-" + r.pythonVersion()
	info, wheel := name+".dist-info/", "Wheel-Version: 1.0\nGenerator: reprise\nRoot-Is-Purelib: false\n"
	for _, platform := range wheelPlatforms[target] {
		wheel += "Tag: py3-none-" + platform + "\n"
	}
	members := append(commands(name+".data/scripts/", binaries),
		copied("pytest_reprise/__init__.py", deploy+"python/pytest_reprise.py"),
		generated("pytest_reprise/py.typed", ""),
		copied(info+"LICENSE", "LICENSE"),
		copied(info+thirdParty, binaries+"/"+thirdParty),
		generated(info+"METADATA", fmt.Sprintf(wheelMetadata, r.pythonVersion(), summary)),
		generated(info+"WHEEL", wheel),
		generated(info+"entry_points.txt", "[pytest11]\nreprise = pytest_reprise\n"))
	record := info + "RECORD,,\n"
	for _, m := range members {
		data, err := m.read()
		if err != nil {
			return err
		}
		sum := sha256.Sum256(data)
		record += fmt.Sprintf("%s,sha256=%s,%d\n", m.name, base64.RawURLEncoding.EncodeToString(sum[:]), len(data))
	}
	path := fmt.Sprintf("%s/%s-py3-none-%s.whl", folder, name, strings.Join(wheelPlatforms[target], "."))
	return writeZip(path, r.time, append(members, generated(info+"RECORD", record)))
}
