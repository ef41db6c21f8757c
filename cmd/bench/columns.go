package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/cmd/bench/cluster"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/internal/faultydisk"
)

type system string

const (
	reprise      system = "reprise"
	repriseFranz system = "reprise-franz"
	kafka        system = "kafka"
	kafkaSynced  system = "kafka-synced"
	nats         system = "nats"
	floor        system = "floor"
)

var allSystems = []system{reprise, repriseFranz, kafka, kafkaSynced, nats, floor}

// column is a column of the result table: a system to measure, or an extra Reprise binary.
type column struct {
	name     string
	system   system
	binary   string           // path of the server program; only for Reprise and NATS
	hardware cluster.Hardware // set during a row of ownHardware
}

// chooseColumns returns the columns of the result table: one for each system in --systems, and then
// one for each extra binary given with --reprise.
func (f *flags) chooseColumns() ([]column, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	bin := filepath.Dir(self)
	binaries := map[system]string{reprise: filepath.Join(bin, "reprise"), nats: filepath.Join(bin, "nats-server")}
	binaries[repriseFranz] = binaries[reprise]
	var columns []column
	for _, name := range f.systems {
		if !slices.Contains(allSystems, system(name)) {
			return nil, cli.Usagef("--systems: %q is none of %v", name, allSystems)
		}
		columns = append(columns, column{name: name, system: system(name), binary: binaries[system(name)]})
	}
	for _, other := range f.binaries {
		name, binary, _ := strings.Cut(other, "=")
		if name == "" || binary == "" || slices.Contains(allSystems, system(name)) {
			return nil, cli.Usagef("--reprise %s: give a new name and a binary, such as before=old/reprise", other)
		}
		columns = append(columns, column{name: name, system: f.extraSystem(), binary: binary})
	}
	return columns, checkColumns(columns)
}

// extraSystem is the system of the binaries given with --reprise. They face the same client as the
// first column, with which they are compared.
func (f *flags) extraSystem() system {
	if slices.Index(f.systems, string(repriseFranz)) == 0 {
		return repriseFranz
	}
	return reprise
}

func checkColumns(columns []column) error {
	for i, c := range columns {
		if slices.Contains(names(columns[:i]), c.name) {
			return cli.Usagef("two columns are named %s", c.name)
		}
		if _, err := exec.LookPath(c.binary); c.binary != "" && err != nil {
			return cli.Usagef("the column %s has no server to run: %v", c.name, err)
		}
	}
	return nil
}

func names(columns []column) (names []string) {
	for _, c := range columns {
		names = append(names, c.name)
	}
	return names
}

func (c column) isReprise() bool { return c.system == reprise || c.system == repriseFranz }
func (c column) isKafka() bool   { return c.system == kafka || c.system == kafkaSynced }

// clusterName names the cluster on which the column is measured. The columns kafka and kafka-synced
// share one cluster and one warm-up, because they differ only in a topic setting.
func (c column) clusterName() string {
	switch {
	case c.hardware.Delay > 0:
		return c.name + " with delay"
	case c.hardware.TLS:
		return c.name + " with TLS"
	case c.hardware.Disk != faultydisk.Speed{}:
		return c.name + " on rented disks"
	case c.isKafka():
		return string(kafka)
	}
	return c.name
}

// obstacle returns why the column's system cannot run a row on this machine, or "" if it can.
func (c column) obstacle(r row) string {
	java := c.isKafka() || r.name == javaRow || r.name == rentedJavaRow
	switch {
	case r.hasOwnDisks() && os.Geteuid() != 0:
		return "needs root"
	case java && !onPath("java"):
		return "needs Java"
	case java && !onPath("mvn"):
		return "needs Maven"
	}
	return ""
}

func onPath(program string) bool {
	_, err := exec.LookPath(program)
	return err == nil
}
