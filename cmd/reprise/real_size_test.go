//go:build linux

package main_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// The first of three nodes starts long before the others, and a topic is created meanwhile.
func TestRealFirstNodeAlone(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	first, monitor := processtest.FreeAddress(t), processtest.FreeAddress(t)
	serve := func(name, address string, more ...string) {
		args := append([]string{"serve", "--data", filepath.Join(folder, name), "--listen", address}, more...)
		reprise.Start(t, filepath.Join(folder, name+".log"), args...)
	}
	command := func(args ...string) processtest.Outcome {
		return reprise.Run(t, "", append([]string{"--bootstrap", first, "--timeout", "60s"}, args...)...)
	}
	awaitPage := func(path, text string) {
		processtest.Await(t, path, func() error {
			answer, err := http.Get("http://" + monitor + path)
			if err != nil {
				return err
			}
			defer answer.Body.Close()
			if page, _ := io.ReadAll(answer.Body); !strings.Contains(string(page), text) {
				return fmt.Errorf("no %q in %s", text, page)
			}
			return nil
		})
	}

	serve("n1", first, "--init", "--cluster-size", "3", "--monitor", monitor)
	awaitPage("/readyz", "waits for more nodes to join, at least 2")
	awaitPage("/metrics", "\nreprise_cluster_missing_nodes{")
	if out := command("cluster", "status", "--exit-code"); out.Code != 3 || !strings.Contains(out.Output, "2 of the cluster's 3 nodes are missing") {
		t.Errorf("the status of the first node is %+v", out)
	}
	for _, args := range [][]string{{"topic", "create", "orders"}, {"produce", "--topic", "orders", "early"}} {
		if out := command(args...); out.Code != 0 {
			t.Fatalf("%q: %+v", args, out)
		}
	}

	serve("n2", processtest.FreeAddress(t), "--join", first)
	serve("n3", processtest.FreeAddress(t), "--join", first)
	var status struct {
		Partitions []struct{ Replicas []struct{ Node uint64 } }
	}
	processtest.Await(t, "a healthy cluster", func() error {
		out := command("cluster", "status", "--exit-code", "--json")
		if out.Code != 0 {
			return fmt.Errorf("%+v", out)
		}
		return json.Unmarshal([]byte(out.Output), &status)
	})
	if len(status.Partitions) != 1 || len(status.Partitions[0].Replicas) != 3 {
		t.Errorf("all is called well with the partitions %+v", status.Partitions)
	}
	awaitPage("/readyz", "ok\n")
}
