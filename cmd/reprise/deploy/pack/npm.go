package main

import (
	"fmt"
	"strings"
)

// npmManifest names the binaries themselves, so no script stands between them and a signal.
const npmManifest = `{
  "name": "reprise-mq",
  "version": %q,
  "description": %q,
  "license": "Apache-2.0",
  "os": [%q],
  "cpu": [%q],
  "bin": {"reprise": "bin/reprise", "reprise-sim": "bin/reprise-sim"}
}
`

// writeNPM writes an npm package to a folder.
func (r release) writeNPM(target, binaries, folder string) error {
	system, cpu, _ := strings.Cut(strings.Replace(target, "amd64", "x64", 1), "/")
	members := append(commands("bin/", binaries),
		copied("LICENSE", "LICENSE"),
		copied(thirdParty, binaries+"/"+thirdParty),
		generated("package.json", fmt.Sprintf(npmManifest, r.npmVersion(), summary, system, cpu)))
	return writeArchive(fmt.Sprintf("%s/reprise-mq-%s-%s-%s.tgz", folder, r.npmVersion(), system, cpu), "package", r.time, members)
}
