package main

import (
	"encoding/json"
	"fmt"
	"strings"
)

// Each platform has a package that is complete, so users can install its file. A registry takes a name and a version
// only once, so these packages have the platform in their version. The plain version is a small selector, which has
// all of them as optional dependencies.
const npmName = "reprise-mq"

// npmManifest is a package.json.
type npmManifest struct {
	Name                 string            `json:"name"`
	Version              string            `json:"version"`
	Description          string            `json:"description"`
	License              string            `json:"license"`
	Repository           map[string]string `json:"repository"`
	Type                 string            `json:"type"`
	Main                 string            `json:"main"`
	Types                string            `json:"types"`
	Bin                  map[string]string `json:"bin"`
	Engines              map[string]string `json:"engines"`
	OS                   []string          `json:"os,omitempty"`
	CPU                  []string          `json:"cpu,omitempty"`
	OptionalDependencies map[string]string `json:"optionalDependencies,omitempty"`
	PublishConfig        map[string]string `json:"publishConfig"`
}

// writeNPM writes the npm package of a target to a folder. Its commands are the binaries themselves, so no script
// stands between them and a signal.
func (r release) writeNPM(target, binaries, folder string) error {
	platform := npmPlatform(target)
	system, cpu, _ := strings.Cut(platform, "-")
	manifest := newNPMManifest(r.npmPlatformVersion(platform), platform)
	manifest.OS = []string{system}
	manifest.CPU = []string{cpu}
	members := append(commands("bin/", binaries),
		copied("index.js", deploy+"node/index.js"),
		copied(thirdParty, binaries+"/"+thirdParty))
	return r.writeNPMPackage(fmt.Sprintf("%s/%s-%s-%s.tgz", folder, npmName, r.npmVersion(), platform), manifest, members)
}

// writeNPMSelector writes the package that users of a registry install by name.
func (r release) writeNPMSelector(targets []string, folder string) error {
	tag := "latest"
	if _, _, prerelease := r.split(); prerelease {
		tag = "next"
	}
	manifest := newNPMManifest(r.npmVersion(), tag)
	manifest.OptionalDependencies = make(map[string]string)
	for _, target := range targets {
		platform := npmPlatform(target)
		manifest.OptionalDependencies[npmName+"-"+platform] = "npm:" + npmName + "@" + r.npmPlatformVersion(platform)
	}
	members := []member{copied("index.js", deploy+"node/select.js")}
	for _, command := range commandNames {
		members = append(members, executable("bin/"+command, deploy+"node/select.sh"))
	}
	// The manual's pattern reprise-mq-*.tgz must not match this file, which is useless without a registry.
	return r.writeNPMPackage(fmt.Sprintf("%s/npm-selector-%s.tgz", folder, r.npmVersion()), manifest, members)
}

// newNPMManifest returns what all packages have in common. The registry will list the version under the tag.
func newNPMManifest(version, tag string) npmManifest {
	return npmManifest{
		Name:          npmName,
		Version:       version,
		Description:   summary,
		License:       "Apache-2.0",
		Repository:    map[string]string{"type": "git", "url": "git+" + homepage + ".git"},
		Type:          "commonjs",
		Main:          "index.js",
		Types:         "types.d.ts",
		Bin:           map[string]string{"reprise": "bin/reprise", "reprise-sim": "bin/reprise-sim"},
		Engines:       map[string]string{"node": ">=26"},
		PublishConfig: map[string]string{"tag": tag},
	}
}

func (r release) writeNPMPackage(path string, manifest npmManifest, members []member) error {
	text, err := json.MarshalIndent(manifest, "", "  ")
	if err != nil {
		return err
	}
	members = append(members,
		generated("package.json", string(text)+"\n"),
		generated("README.md", readme),
		copied("types.d.ts", deploy+"node/types.d.ts"),
		copied("LICENSE", "LICENSE"))
	return writeArchive(path, "package", r.time, members)
}

// npmPlatform returns a target in the words of Node.js, such as linux-x64.
func npmPlatform(target string) string {
	return strings.NewReplacer("/", "-", "amd64", "x64").Replace(target)
}

// npmPlatformVersion returns a version such as 1.2.3-linux-x64. It lacks the part after a "+", which npm ignores.
func (r release) npmPlatformVersion(platform string) string {
	version, _, _ := strings.Cut(r.npmVersion(), "+")
	return version + "-" + platform
}
