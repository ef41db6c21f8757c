package trial

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/sim/simtest"
)

func TestDatabaseInAFile(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "shop/shop.yaml", "results: {rows: query a=b}\nservices: {db: 'localhost:5432'}\nexpect: 'in -> rows: once'")
	got := mustParse(t, "--file", "shop/shop.yaml", "w")
	equal(t, "queries", got.queries, []query{{"rows", script{"query a=b", "shop"}}})
	equal(t, "services", got.config.Services, []simtest.Service{{Name: "db", Address: "localhost:5432"}})
	equal(t, "topics", got.config.Topics, []simtest.Topic{{Name: "in", Partitions: 4}})
	equal(t, "jobs", got.jobs, 1)
	equal(t, "overridden", mustParse(t, "--file", "shop/shop.yaml", "--results", "rows=q", "w").queries, []query{{"rows", script{line: "q"}}})
}

func TestBadDatabaseFlags(t *testing.T) {
	for args, says := range map[string]string{
		"--results query":                               "NAME=COMMAND",
		"--results a=q --results a=r":                   "have the name a",
		"--results a=q --expect b:once":                 "no rule judges a",
		"--service db=postgres://host:5432/shop":        "NAME=HOST:PORT",
		"--results a=q --check true":                    "no rule judges a",
		"--results a=q --topic a:6":                     "a topic has the name a",
		"--service brokers=h:1":                         "uses the name brokers",
		"--service a=h:1 --service a=h:2":               "two services",
		"--faults service":                              "needs a service",
		"--service a=h:1 --fault slow-service,target=b": "one of a, worker-1",
	} {
		if _, err := parse(strings.Fields(args + " w")...); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v; want %q", args, err, says)
		}
	}
}
