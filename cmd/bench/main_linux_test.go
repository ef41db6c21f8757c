package main

import (
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/cmd/bench/cluster"
	"github.com/reprise-mq/reprise/cmd/bench/load"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/internal/faultydisk"
)

// TestMain lets the test binary serve emulated disks, as the command does.
func TestMain(m *testing.M) {
	if len(os.Args) == 2 && os.Args[1] == faultydisk.ServerCommand {
		main()
	}
	m.Run()
}

func TestUsageErrors(t *testing.T) {
	for args, want := range map[string]string{
		"--rows stream-5":                     `no row "stream-5"`,
		"--chart absent/chart.svg":            "--chart: open",
		"--rounds 0":                          "above 0",
		"--systems pigeon":                    `"pigeon" is none of`,
		"--systems floor,floor":               "two columns",
		"--reprise old":                       "a new name and a binary",
		"--systems floor --reprise old=./nil": "old has no server",
	} {
		var log strings.Builder
		if _, code := bench(t.Context(), &log, strings.Fields(args)...); code != cli.Usage || !strings.Contains(log.String(), want) {
			t.Errorf("%s: exit code %d and %q, want %q", args, code, &log, want)
		}
	}
}

func TestOnlyTheJavaRowsNeedJavaOnReprise(t *testing.T) {
	t.Setenv("PATH", "")
	for _, r := range allRows {
		got := column{system: repriseFranz}.obstacle(r)
		wantsJava := r.name == javaRow || r.name == rentedJavaRow && os.Geteuid() == 0
		if (got == "needs Java") != wantsJava {
			t.Errorf("%s has the obstacle %q", r.name, got)
		}
	}
}

func TestWithReprise(t *testing.T) {
	binary := filepath.Join(t.TempDir(), "reprise")
	if out, err := exec.Command("go", "build", "-C", "../..", "-o", binary, "./cmd/reprise").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	t.Run("a tiny run without Java", func(t *testing.T) {
		t.Setenv("PATH", "")
		chart := filepath.Join(t.TempDir(), "chart.svg")
		table, code := bench(t.Context(), t.Output(), "--data", dataFolder(t), "--reprise", "new="+binary, "--systems=kafka,floor",
			"--rows=callers-16,stream-4,latency,freeze,kill,restart", "--rounds=1", "--each=100ms", "--warm-up=10ms", "--chart", chart)
		if svg, _ := os.ReadFile(chart); code != 0 || !strings.Contains(string(svg), ">stream-1<") {
			t.Errorf("exit code %d, and the chart %s", code, svg)
		}
		for _, want := range []string{
			`stream-1 +\| records/s +\| needs Java \| [1-9][\d,.]* +\| [1-9]`,
			`consumed, records/s[ |]+[1-9]`, `p99, ms[ |]+\d`, `kill +\| gap, s.*\d`, `first produce, s[ |]+\d`,
			`longest step, ms[ |]+\d`,
		} {
			if !regexp.MustCompile(want).MatchString(table) {
				t.Errorf("the table lacks %s:\n%s", want, table)
			}
		}
	})
	t.Run("the loads of franz-go, with TLS", func(t *testing.T) {
		servers, err := cluster.StartRepriseAsKafka(t.Context(), binary, cluster.Setup{Folder: t.TempDir(), Hardware: ownHardware[tlsRow]})
		if err != nil {
			t.Fatal(err)
		}
		defer servers.Close()
		shape := load.Shape{Rate: 500, Partitions: 4, Hot: 2, Producers: 3, Readers: 2, Codec: cluster.LZ4}
		for _, l := range []load.Load{
			load.Transactions(2), load.CommitLatency(), load.CompressedStream(2, cluster.Zstd), load.Traffic(shape), load.Backlog(shape, 1000), load.Queue(3),
			load.Traffic(load.Shape{Partitions: 4, Producers: 2, Readers: 1}),
		} {
			figures, err := l.Measure(t.Context(), load.Target{Cluster: servers, Duration: 100 * time.Millisecond})
			if err != nil || figures[0].Value <= 0 {
				t.Errorf("the figures are %v, %v", figures, err)
			}
		}
	})
	t.Run("replication crosses the delayed links", func(t *testing.T) { testDelay(t, binary) })
	t.Run("rented disks limit the rate", func(t *testing.T) { testRentedDisks(t, binary) })
	t.Run("a release without profiles", func(t *testing.T) {
		old := filepath.Join(t.TempDir(), "old")
		script := "#!/bin/sh\ncase \"$*\" in *--help*|*--pprof*) exit;; esac\nexec '" + binary + "' \"$@\"\n"
		if err := os.WriteFile(old, []byte(script), 0o700); err != nil {
			t.Fatal(err)
		}
		table, code := bench(t.Context(), t.Output(), "--data", dataFolder(t), "--reprise", "old="+old,
			"--systems=floor", "--rows=callers-1", "--rounds=1", "--each=100ms", "--warm-up=0")
		if code != 0 || !strings.Contains(table, "median, ms") || strings.Contains(table, "longest step") {
			t.Errorf("exit code %d:\n%s", code, table)
		}
	})
	t.Run("an interrupted run prints what it has", func(t *testing.T) {
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		table, _ := bench(ctx, trigger{"callers-1,", interrupt}, "--data", dataFolder(t), "--reprise", "new="+binary,
			"--systems=floor", "--each=100ms", "--warm-up=0")
		if !strings.Contains(table, "callers-1 ") || strings.Contains(table, "callers-16") {
			t.Errorf("want only the first row:\n%s", table)
		}
	})
}

func testRentedDisks(t *testing.T, binary string) {
	probe, err := faultydisk.New(faultydisk.Config{Folder: t.TempDir(), Log: filepath.Join(t.TempDir(), "log")})
	if err != nil {
		t.Skip("this machine has no emulated disks:", err)
	}
	_ = probe.Close()

	setup := cluster.Setup{Folder: t.TempDir(), Hardware: ownHardware[rentedStreamRow]}
	servers, err := cluster.StartRepriseAsKafka(t.Context(), binary, setup)
	if err != nil {
		t.Fatal(err)
	}
	defer servers.Close()
	if err := servers.LimitDisks(); err != nil {
		t.Fatal(err)
	}
	figures, err := load.Stream(2, 1<<10).Measure(t.Context(), load.Target{Cluster: servers, Duration: 300 * time.Millisecond})
	// A record counts only when it is on the disks, so no machine is too quick or too busy for this bound.
	most := 1.1 * float64(rentedDisk.BytesPerSecond) / (1 << 10)
	if err != nil || figures[0].Name != load.Rate || figures[0].Value <= 0 || figures[0].Value > most {
		t.Errorf("want at most %.0f records a second: %v, %v", most, figures, err)
	}
}

func testDelay(t *testing.T, binary string) {
	hardware := cluster.Hardware{Delay: 10 * time.Millisecond}
	servers, err := cluster.StartRepriseAsKafka(t.Context(), binary, cluster.Setup{Folder: t.TempDir(), Hardware: hardware})
	if err != nil {
		t.Fatal(err)
	}
	defer servers.Close()
	figures, err := load.Callers(1).Measure(t.Context(), load.Target{Cluster: servers, Duration: 100 * time.Millisecond})
	if err != nil || figures[0].Value > 1/(2*hardware.Delay.Seconds()) {
		t.Errorf("want at most one record in a round trip: %v, %v", figures, err)
	}
}

func bench(ctx context.Context, log io.Writer, args ...string) (table string, code int) {
	var out strings.Builder
	root := newRoot()
	root.SetOut(&out)
	root.SetErr(log)
	code = cli.Run(ctx, root, args)
	return out.String(), code
}

// dataFolder returns a folder, and checks after the test that no file and no server is left.
func dataFolder(t *testing.T) string {
	folder := t.TempDir()
	if err := checkDisk(folder); err != nil {
		t.Skipf("TMPDIR has to be on a disk: %v", err)
	}
	t.Cleanup(func() {
		if left, _ := os.ReadDir(folder); len(left) > 0 {
			t.Errorf("files are left: %v", left)
		}
		if _, err := syscall.Wait4(-1, nil, syscall.WNOHANG, nil); err != syscall.ECHILD {
			t.Error("a child process is left")
		}
	})
	return folder
}

// trigger is a log writer that calls fire when a line contains text.
type trigger struct {
	text string
	fire func()
}

func (t trigger) Write(line []byte) (int, error) {
	if strings.Contains(string(line), t.text) {
		t.fire()
	}
	return len(line), nil
}
