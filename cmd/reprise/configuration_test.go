package main

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/server"
)

// wantRows checks that a page of the documentation has lines with these beginnings.
func wantRows(t *testing.T, page string, rows ...string) {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range rows {
		if !strings.Contains(string(text), "\n"+row) {
			t.Errorf("%s has no line that begins\n%s", page, row)
		}
	}
}

const configurationPage = "../../docs/reference/configuration.md"

// The page docs/reference/configuration.md lists every flag of 'reprise serve', with the flag's environment
// variable and default.
func TestConfigurationPage(t *testing.T) {
	newServe().Flags().VisitAll(func(f *pflag.Flag) {
		if f.Name == "check" {
			return // not a setting
		}
		value := cmp.Or(strings.Trim(f.DefValue, "[]"), "-")
		variable := "REPRISE_" + strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_"))
		wantRows(t, configurationPage, fmt.Sprintf("| `--%s` | `%s` | %s | ", f.Name, variable, value))
	})
}

// The page docs/reference/configuration.md lists every flag for the connection to a cluster, with its
// environment variable.
func TestConnectionPage(t *testing.T) {
	var c connection
	c.register(&cobra.Command{})
	c.flags.VisitAll(func(f *pflag.Flag) {
		wantRows(t, configurationPage, fmt.Sprintf("| `--%s` | `%s` | ", f.Name, variableName.FindStringSubmatch(f.Usage)[1]))
	})
}

// The page docs/reference/configuration.md has the same limits as the code.
func TestLimitsPage(t *testing.T) {
	for what, limit := range map[string]int{
		"nodes of a cluster":       meta.MaxNodes,
		"partitions of a cluster":  meta.MaxPartitions,
		"partitions of a topic":    meta.MaxPartitionsOfTopic,
		"replicas of a partition":  meta.MaxReplicas,
		"voters of the meta group": meta.MaxMetaVoters,
		"users":                    access.MaxUsers,
		"ACLs":                     access.MaxRules,
		"ACLs in one request":      access.MaxAtOnce,
		"listeners of a node":      server.MaxListeners,
		"connections to --monitor": server.MaxMonitors,
		"connections to --pprof":   maxProfilers,
		"bytes of a record batch":  batch.LargestBytes,
	} {
		wantRows(t, configurationPage, fmt.Sprintf("| %s | %s |", what, grouped(limit)))
	}
}

// The page docs/guides/consumer-groups.md has the same limits as the code.
func TestGroupLimitsPage(t *testing.T) {
	wantRows(t, "../../docs/guides/consumer-groups.md",
		fmt.Sprintf("| groups | %s and %d MiB in each shard |", grouped(consumergroup.MaxGroups), consumergroup.MaxBytes>>20),
		fmt.Sprintf("| members of a group | %s |", grouped(consumergroup.MaxMembers)),
		fmt.Sprintf("| offsets of a group | %s |", grouped(consumergroup.MaxOffsets)),
		fmt.Sprintf("| topics of a group's members together | %s, with %s partitions |", grouped(consumergroup.MaxTopics), grouped(consumergroup.MaxPartitions)),
		fmt.Sprintf("| metadata of an offset | %s bytes |", grouped(consumergroup.MaxMetadata)))
}

// grouped formats a number with commas between thousands.
func grouped(n int) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%s,%03d", grouped(n/1000), n%1000)
}
