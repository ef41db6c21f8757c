package main

import (
	"fmt"
	"os"
	"strings"
)

// writeChart writes the Helm chart to a folder. A packaged chart is a plain archive, so this needs no helm.
func (r release) writeChart(folder string) error {
	files, err := tree(deploy + "chart")
	if err != nil {
		return err
	}
	source, err := os.ReadFile(deploy + "chart/Chart.yaml")
	if err != nil {
		return err
	}
	// Helm wants Semantic Versioning, as npm does.
	version := r.npmVersion()
	description, _, _ := strings.Cut(string(source), "# `make dist`")
	description += fmt.Sprintf("version: %s\nappVersion: %q\n", version, r.version)
	members := []member{
		generated("Chart.yaml", description),
		copied("LICENSE", "LICENSE"),
		// In the repository these two are symbolic links, which tree leaves out.
		copied("monitoring/alerts.yml", deploy+"monitoring/alerts.yml"),
		copied("monitoring/dashboard.json", deploy+"monitoring/dashboard.json"),
	}
	for _, file := range files {
		if file.name != "Chart.yaml" && !strings.HasPrefix(file.name, "monitoring/") {
			members = append(members, file)
		}
	}
	return writeArchive(fmt.Sprintf("%s/reprise-%s.tgz", folder, version), "reprise", r.time, members)
}
