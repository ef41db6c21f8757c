// Command pack builds the archives, packages and checksums of "make dist". It runs at the top of the
// repository. The same commit, Go release and JDK give the same bytes.
package main

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/cmd/cli"
)

const (
	// nfpm is the last release that builds with the oldest Go that go.mod allows.
	nfpm   = "github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.49.1"
	deploy = "cmd/reprise/deploy/"
	// A run empties output, or with --binaries testOutput.
	output     = "out/dist"
	testOutput = "out/packages"
	thisTarget = runtime.GOOS + "/" + runtime.GOARCH

	summary  = "A Kafka-compatible broker, and a simulator that tests Kafka programs under faults"
	homepage = "https://github.com/reprise-mq/reprise"
	// readme is the package's page in a registry.
	readme = "# Reprise\n\n" + summary + ". This package has the commands `reprise` and `reprise-sim`, and two helpers " +
		"for tests: one starts a cluster, and one runs your program under faults. [The manual](" + homepage +
		"/blob/main/docs/guides/junit-and-node.md) shows how to use them.\n"
)

var allTargets = []string{"linux/amd64", "linux/arm64", "darwin/amd64", "darwin/arm64"}

// programs are the Go packages of the binaries.
var programs = []string{"./cmd/reprise", "./cmd/reprise-sim"}

func main() {
	var version, licenses, binaries, deb string
	cmd := &cobra.Command{
		Use:   "pack [OS/ARCH...]",
		Short: "Build archives, packages and checksums in " + output,
		RunE: func(cmd *cobra.Command, targets []string) error {
			if licenses != "" {
				return writeLicenses(cmd.Context(), licenses, thisTarget, append(targets, "./cmd/reprise")...)
			}
			for _, target := range targets {
				if !slices.Contains(allTargets, target) {
					return fmt.Errorf("target %q is none of %s", target, strings.Join(allTargets, " "))
				}
			}
			if len(targets) == 0 {
				targets = allTargets
			}
			r, err := describe(version, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			if binaries != "" {
				return r.packForTests(cmd.Context(), binaries)
			}
			if deb != "" {
				return r.buildDeb(cmd.Context(), deb)
			}
			return r.buildAll(cmd.Context(), targets)
		},
	}
	cmd.Flags().StringVar(&version, "release", "", "version, such as 1.2.3 (default: from the commit)")
	cmd.Flags().StringVar(&licenses, "image-licenses", "", "only write the licenses that the image needs, into this folder; arguments name further programs in it")
	cmd.Flags().StringVar(&binaries, "binaries", "", "only pack the commands in this folder for pip, npm and Maven, into "+testOutput)
	cmd.Flags().StringVar(&deb, "deb", "", "only build the .deb for this machine, as this file")
	cli.Main(cmd)
}

func (r release) buildAll(ctx context.Context, targets []string) error {
	scratch, err := os.MkdirTemp("", "reprise-pack-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)
	if err := makeEmpty(output); err != nil {
		return err
	}
	binaries := make(map[string]string)
	for _, target := range targets {
		fmt.Printf("building %s for %s\n", r.version, target)
		binaries[target] = filepath.Join(scratch, target)
		if err := r.build(ctx, target, binaries[target]); err != nil {
			return fmt.Errorf("%s: %w", target, err)
		}
	}
	return r.finish(ctx, binaries, output, os.Stderr)
}

// build compiles static binaries for a target into a folder, and packs them.
func (r release) build(ctx context.Context, target, binaries string) error {
	if err := r.compile(ctx, target, binaries); err != nil {
		return err
	}
	return r.pack(ctx, target, binaries, output)
}

func (r release) compile(ctx context.Context, target, binaries string) error {
	args := []string{"build", "-trimpath", "-buildvcs=false", "-ldflags=-s -X main.version=" + r.version, "-o", binaries + "/"}
	return runGo(ctx, staticBuild(target), append(args, programs...)...)
}

// buildDeb builds only the .deb for this machine's processor, which "make deployed" installs.
func (r release) buildDeb(ctx context.Context, file string) error {
	binaries, err := os.MkdirTemp("", "reprise-pack-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(binaries)
	target := "linux/" + runtime.GOARCH
	if err := r.compile(ctx, target, binaries); err != nil {
		return err
	}
	if err := writeLicenses(ctx, binaries, target, programs...); err != nil {
		return err
	}
	return r.writeLinuxPackage(ctx, "deb", runtime.GOARCH, binaries, file)
}

// packForTests writes the packages for pip, npm and Maven around this machine's binaries, which are in a folder.
func (r release) packForTests(ctx context.Context, binaries string) error {
	return cmp.Or(
		makeEmpty(testOutput),
		writeLicenses(ctx, binaries, thisTarget, programs...),
		r.writeWheel(thisTarget, binaries, testOutput),
		r.writeNPM(thisTarget, binaries, testOutput),
		r.finish(ctx, map[string]string{thisTarget: binaries}, testOutput, os.Stderr))
}

// finish writes the packages that span all targets, and the checksums. binaries has the folder of each target.
func (r release) finish(ctx context.Context, binaries map[string]string, folder string, warnings io.Writer) error {
	if err := r.writeNPMSelector(slices.Sorted(maps.Keys(binaries)), folder); err != nil {
		return err
	}
	if err := r.writeChart(folder); err != nil {
		return fmt.Errorf("the Helm chart: %w", err)
	}
	if missing := missingForJava(ctx); missing != "" {
		// This comes last, where it is read.
		defer fmt.Fprintf(warnings, "left out: the jar for JUnit, which needs a JDK 25 or later and Maven; %s does not run here\n", missing)
	} else if err := r.writeJar(ctx, binaries, folder); err != nil {
		return fmt.Errorf("the jar for JUnit: %w", err)
	}
	return writeChecksums(folder)
}

func makeEmpty(folder string) error {
	return cmp.Or(os.RemoveAll(folder), os.MkdirAll(folder, 0o755))
}

// pack writes the archive and the packages of a target's binaries to a folder.
func (r release) pack(ctx context.Context, target, binaries, folder string) error {
	system, arch, _ := strings.Cut(target, "/")
	base := fmt.Sprintf("%s/reprise_%s_%s_%s", folder, r.version, system, arch)
	err := cmp.Or(
		writeLicenses(ctx, binaries, target, programs...),
		writeArchive(base+".tar.gz", filepath.Base(base), r.time, contents(system, binaries)),
		r.writeWheel(target, binaries, folder),
		r.writeNPM(target, binaries, folder))
	if err != nil || system != "linux" {
		return err
	}
	for _, format := range []string{"deb", "rpm"} {
		if err := r.writeLinuxPackage(ctx, format, arch, binaries, base+"."+format); err != nil {
			return err
		}
	}
	return nil
}

func (r release) writeLinuxPackage(ctx context.Context, format, arch, binaries, file string) error {
	variables := []string{"ARCH=" + arch, "VERSION=" + r.version, "BINARIES=" + binaries, fmt.Sprint("SOURCE_DATE_EPOCH=", r.time.Unix())}
	return runGo(ctx, variables, "run", nfpm, "package", "--config", deploy+"linux/nfpm.yaml", "--packager", format, "--target", file)
}

// staticBuild returns the go command's variables for a static binary of a target.
func staticBuild(target string) []string {
	system, arch, _ := strings.Cut(target, "/")
	return []string{"CGO_ENABLED=0", "GOOS=" + system, "GOARCH=" + arch}
}

// runGo runs the go command with additional environment variables.
func runGo(ctx context.Context, variables []string, args ...string) error {
	return run(ctx, variables, "go", args...)
}

func run(ctx context.Context, variables []string, program string, args ...string) error {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), variables...), os.Stdout, os.Stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s %s: %w", program, strings.Join(args, " "), err)
	}
	return nil
}

// writeChecksums lists the files of a folder in its SHA256SUMS, in the format of sha256sum.
func writeChecksums(folder string) error {
	files, err := os.ReadDir(folder)
	if err != nil {
		return err
	}
	var sums []byte
	for _, file := range files {
		data, err := os.ReadFile(filepath.Join(folder, file.Name()))
		if err != nil {
			return err
		}
		sums = fmt.Appendf(sums, "%x  %s\n", sha256.Sum256(data), file.Name())
	}
	fmt.Printf("%s has:\n%s", folder, sums)
	return os.WriteFile(filepath.Join(folder, "SHA256SUMS"), sums, 0o644)
}
