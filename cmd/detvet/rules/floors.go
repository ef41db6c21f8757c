package rules

import (
	"go/ast"
	"maps"
	"slices"
	"strings"

	"golang.org/x/tools/go/analysis"
)

// Floors checks every import against the plan of layers ("floors").
var Floors = &analysis.Analyzer{
	Name: "floors",
	Doc:  "a package imports only lower floors, and a library only where the plan says so",
	Run:  runFloors,
}

// plan gives each package its floor (layer number). A package may import only packages on lower
// floors.
var plan = map[string]int{
	"broker/internal/crc":       -1,
	"broker/internal/invariant": -1,
	"broker/internal/pages":     -1,

	"broker/api":         0,
	"broker/codec":       0,
	"broker/inplace":     0,
	"broker/prng":        0,
	"histories/edn":      0,
	"histories/textfile": 0,
	"histories/yamltext": 0,
	"sim/statediff":      0,

	"broker/internal/bufferpool": 0,
	"broker/internal/raftentry":  0,
	"broker/internal/memory":     0,
	"broker/registry/language":   0,

	"broker/internal/listing": 1,
	"broker/registry/format":  1,

	"broker/trace":     1,
	"broker/env":       1,
	"broker/access":    1,
	"broker/batch":     1,
	"broker/peerbatch": 1,
	"broker/command":   1,
	"broker/logclock":  1,
	"netsim":           1,
	"sim/prng":         1,
	"histories":        1,

	"broker/internal/budget":    1,
	"broker/internal/placement": 1,
	"sim/internal/excuse":       1,
	"sim/internal/faultkind":    1,
	"sim/internal/gotest":       1,

	"broker/batch/zstd":    2,
	"broker/client/hosted": 2,
	"broker/files":         2,
	"broker/limits":        2,
	"broker/liveness":      2,
	"broker/counters":      2,
	"broker/timers":        2,
	"checker":              2,
	"workloads":            2,
	"sim/eventqueue":       2,
	"sim/tracehash":        2,

	"broker/internal/quota": 2,
	"broker/internal/share": 2,

	"broker/internal/jobs":      3,
	"broker/internal/detour":    3,
	"broker/internal/diskspeed": 3,
	"broker/internal/flow":      3,
	"broker/internal/entrylane": 3,
	"broker/env/envtest":        3,
	"broker/registry":           3,
	"broker/journal":            3,
	"broker/segment":            3,
	"broker/transaction":        3,
	"sim/disk":                  3,
	"sim/plan":                  3,

	"broker/replica":       4,
	"broker/meta":          4,
	"broker/partition":     4,
	"broker/consumergroup": 4,
	"broker/registry/rest": 4,
	"broker/client/core":   4,
	"sim/disk/disktest":    4,
	"sim/world":            4,
	"sim/shrink":           4,

	"broker/bootstrap":         5,
	"broker/coordinator":       5,
	"broker/internal/kafka":    5,
	"broker/internal/audit":    5,
	"broker/internal/cleaner":  5,
	"broker/internal/dispatch": 5,
	"broker/fetch":             5,
	"broker/notices":           5,
	"broker/registry/keeper":   5,
	"sim/internal/effects":     5,
	"sim/planfile":             5,
	"workloads/runner":         5,

	"broker":                  6,
	"broker/internal/credit":  6,
	"broker/internal/session": 6,
	"broker/kafkaport":        6,

	"broker/rpc":             7,
	"broker/recovery":        7,
	"broker/osenv":           7,
	"broker/server/eventlog": 7,
	"sim/oracle":             7,
	"sim/recording":          7,

	"broker/internal/kafkaserver": 7,
	"broker/internal/oauth":       7,

	"sim/internal/appstory": 15,

	"sim/simtest/internal/answers":  6,
	"sim/simtest/internal/bridge":   8,
	"sim/simtest/internal/child":    7,
	"sim/simtest/internal/memconn":  7,
	"sim/simtest/internal/tcpproxy": 7,
	"sim/simtest/internal/watchdog": 7,

	"sim/internal/excuse/excusetest": 9,
	"sim/simtest/internal/authority": 7,
	"sim/simtest/internal/login":     7,

	"broker/client":           8,
	"broker/rpc/tlstest":      8,
	"broker/server":           8,
	"sim/internal/kafkaorder": 8,
	"sim/testcluster":         8,
	"cmd/cli":                 8,
	"cmd/detvet/rules":        8,
	"sim/planted":             8,
	"sim/testbed":             8,

	"broker/client/clientprom": 9,
	"broker/embed":             9,
	"broker/internal/nodetest": 9,

	"sim/cluster":              9,
	"sim/internal/applog":      9,
	"sim/internal/baseline":    9,
	"sim/internal/pipeline":    9,
	"sim/internal/promises":    9,
	"sim/internal/shares":      9,
	"sim/internal/wirehistory": 9,
	"sim/ownership":            9,

	"sim/internal/appjudge":    10,
	"sim/internal/kafkaclient": 10,

	"sim/adversary":         11,
	"sim/clients":           11,
	"sim/internal/program":  11,
	"sim/convergence":       11,
	"sim/internal/disaster": 11,
	"sim/internal/racks":    11,
	"sim/internal/backups":  11,
	"sim/internal/operator": 11,
	"sim/internal/overload": 11,
	"sim/internal/duties":   11,
	"sim/internal/windows":  11,
	"sim/internal/quotas":   11,

	"sim/internal/takeover":     12,
	"sim/nemesis":               12,
	"sim/internal/availability": 12,

	"sim": 13,

	"sim/story": 14,

	"sim/page":  15,
	"sim/saved": 15,

	"sim/simtest":  16,
	"sim/proptest": 16,

	"cmd/reprise-sim/internal/load":    8,
	"cmd/reprise-sim/internal/memory":  8,
	"cmd/reprise-sim/internal/overlay": 8,
	"cmd/reprise-sim/internal/catalog": 10,
	"cmd/reprise-sim/internal/trial":   17,
	"cmd/reprise-sim":                  18,

	"sim/simtest/examples/invoices":  9,
	"sim/simtest/examples/pageviews": 9,
	"sim/simtest/examples/payments":  9,
	"sim/simtest/examples/shipping":  9,
	"sim/simtest/examples/transfers": 9,

	"sim/planted/internal/lab":    9,
	"sim/planted/internal/source": 9,
	"sim/planted/coverage":        16,
	"sim/planted/demo":            16,
	"sim/planted/killsheet":       16,
	"sim/planted/mutants":         16,
	"sim/planted/properties":      16,
	"sim/planted/regressions":     16,

	"cmd/bare":          8,
	"cmd/bench/machine": 8,
	"cmd/bench/table":   8,
	"cmd/bench/cluster": 9,
	"cmd/bench/load":    10,

	"cmd/bench/internal/loop": 8,

	"cmd/internal/backupdir": 8,
	"cmd/internal/backup":    9,
	"cmd/internal/restore":   9,

	"cmd/internal/kafkaenv":   9,
	"cmd/internal/recordtext": 9,
	"cmd/internal/yamlfile":   9,
	"cmd/internal/security":   9,
	"cmd/internal/schema":     9,

	"cmd/internal/launch":       7,
	"cmd/internal/faultydisk":   8,
	"cmd/internal/verify":       10,
	"cmd/internal/faults":       11,
	"cmd/internal/localcluster": 12,

	"cmd": 16,
}

// This map says which packages may import a restricted package. Every library is restricted, and so
// are some of the project's own packages.
var only = map[string][]string{
	module + "/sim": {"sim", "cmd/reprise-sim"},

	"go.etcd.io/raft/v3":                  {"broker", "sim"},
	"google.golang.org/protobuf":          {"broker", "sim", "cmd"},
	"google.golang.org/grpc":              {"broker/rpc", "broker/client", "cmd"},
	"github.com/klauspost/compress":       {"broker/batch", "histories/textfile"},
	"github.com/pierrec/lz4/v4":           {"broker/batch"},
	"github.com/prometheus/client_golang": {"broker/server", "broker/client/clientprom"},
	"github.com/prometheus/client_model":  {"broker/server"},
	"github.com/prometheus/procfs":        {"cmd/reprise", "cmd/reprise-sim"},
	"go.yaml.in/yaml/v3":                  {"cmd/cli", "cmd/internal/faults", "cmd/internal/yamlfile", "cmd/reprise-sim/internal/trial", "histories/yamltext", "sim/planfile"},
	"github.com/anishathalye/porcupine":   {"checker"},
	"github.com/spf13/cobra":              {"cmd", "sim/planted"},
	"github.com/spf13/pflag":              {"cmd"},
	"github.com/go-jose/go-jose/v4":       {"broker/internal/oauth"},
	"github.com/xdg-go/scram":             {"broker/rpc"},
	"golang.org/x/tools":                  {"cmd/detvet"},
	"golang.org/x/sys":                    {"broker/osenv", "broker/internal/kafkaserver", "cmd/cli", "cmd/e2e", "cmd/internal/faultydisk", "cmd/internal/localcluster", "cmd/internal/processtest", "cmd/bench/machine", "cmd/reprise-sim/internal/memory"},
	"golang.org/x/sync":                   {"cmd/bench"},
	"github.com/twmb/franz-go":            {"cmd/bench/cluster", "sim/simtest/examples", "cmd/internal/verify", "cmd/reprise-sim", "cmd/reprise/deploy/dev/tools"},
	"github.com/twmb/franz-go/pkg/kmsg":   {"broker/internal/kafka", "sim", "cmd"},
	"github.com/twmb/franz-go/pkg/sr":     {"tests"},
	"github.com/twmb/avro":                {"broker/registry/format", "cmd/internal/schema"},
	"github.com/bufbuild/protocompile":    {"broker/registry/format", "cmd/internal/schema"},
	"github.com/jhump/protoreflect/v2":    {"broker/registry/format"},
	"github.com/santhosh-tekuri":          {"broker/registry/format", "cmd"},
	"github.com/hanwen/go-fuse/v2":        {"cmd/internal/faultydisk"},
	"github.com/google/pprof":             {"cmd/bench/internal/loop"},
	"github.com/nats-io/nats.go":          {"cmd/bench/cluster"},
	"golang.org/x/net":                    {"broker/server", "cmd/reprise"},
	"golang.org/x/text":                   {"histories/textfile"},
	// Libraries for tests. Imports in _test.go files are not checked, so these entries restrict
	// only other files. No package is named "tests", so that value confines a library to _test.go
	// files.
	"pgregory.net/rapid":                {"broker/env/envtest", "sim/proptest"},
	"github.com/cockroachdb/datadriven": {"tests"},
}

func runFloors(pass *analysis.Pass) (any, error) {
	path, inside := pathInModule(pass.Pkg.Path())
	if !inside || strings.HasSuffix(path, "_test") || strings.HasSuffix(path, ".test") {
		return nil, nil
	}
	files := productFiles(pass)
	mine, planned := floor(path)
	if !planned && len(files) > 0 {
		pass.Reportf(files[0].Name.Pos(), "package %s has no floor: give it one in the plan of cmd/detvet/rules", path)
	}
	return nil, runOnFiles(pass, files, func(found *findings, f *ast.File) {
		for _, spec := range f.Imports {
			checkUse(found, spec, path)
			if planned {
				checkFloor(found, spec, path, mine)
			}
		}
	})
}

// checkUse reports an import that the package at path may not use (see allowedImporters), or an
// import of a third-party library that is not listed at all.
func checkUse(found *findings, spec *ast.ImportSpec, path string) {
	imported := importPath(spec)
	users, limited := allowedImporters(imported)
	switch {
	case limited && !underAny(path, users):
		found.report(spec, "package %s imports %s, which only %s may use", path, imported, strings.Join(users, ", "))
	case !limited && isLibrary(imported):
		found.report(spec, "package %s imports %s, a library that is not in the plan of cmd/detvet/rules: name it there with who may use it", path, imported)
	}
}

func checkFloor(found *findings, spec *ast.ImportSpec, path string, mine int) {
	imported, inside := pathInModule(importPath(spec))
	if its, ok := floor(imported); inside && ok && its >= mine {
		found.report(spec, "package %s on floor %d imports %s on floor %d: move what both need to a lower floor, or take it as an interface or a function", path, mine, imported, its)
	}
}

// floor returns a package's layer in the import hierarchy. A package under cmd that has no entry of
// its own in plan gets the layer of "cmd".
func floor(path string) (int, bool) {
	n, ok := plan[path]
	if !ok && isUnder(path, "cmd") {
		n, ok = plan["cmd"]
	}
	return n, ok
}

// allowedImporters returns the packages that may import a restricted package. If every package may
// import it, ok is false.
func allowedImporters(imported string) (users []string, ok bool) {
	// Backwards, so that a package's own entry comes before that of its module.
	for _, limited := range slices.Backward(slices.Sorted(maps.Keys(only))) {
		if isUnder(imported, limited) {
			return only[limited], true
		}
	}
	return nil, false
}

// isLibrary reports whether a path belongs to another module. The first element of such a path has
// a dot; standard packages have none.
func isLibrary(path string) bool {
	_, inside := pathInModule(path)
	first, _, _ := strings.Cut(path, "/")
	return !inside && strings.Contains(first, ".")
}
