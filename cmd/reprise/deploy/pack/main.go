// Command pack builds the archives, packages and checksums of "make dist". It runs at the top of the
// repository. The same commit and Go release give the same bytes.
package main

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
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
	nfpm   = "github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.46.3"
	deploy = "cmd/reprise/deploy/"
	// output is emptied by each run.
	output  = "out/dist"
	summary = "A Kafka-compatible broker, and a simulator that tests Kafka programs under faults"
)

var allTargets = []string{"linux/amd64", "linux/arm64", "darwin/amd64", "darwin/arm64"}

// programs are the Go packages of the binaries.
var programs = []string{"./cmd/reprise", "./cmd/reprise-sim"}

func main() {
	var version, licenses string
	cmd := &cobra.Command{
		Use:   "pack [OS/ARCH...]",
		Short: "Build archives, packages and checksums in " + output,
		RunE: func(cmd *cobra.Command, targets []string) error {
			if licenses != "" {
				return writeLicenses(cmd.Context(), licenses, runtime.GOOS+"/"+runtime.GOARCH, append(targets, "./cmd/reprise")...)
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
			return r.buildAll(cmd.Context(), targets)
		},
	}
	cmd.Flags().StringVar(&version, "release", "", "version, such as 1.2.3 (default: from the commit)")
	cmd.Flags().StringVar(&licenses, "image-licenses", "", "only write the licenses that the image needs, into this folder; arguments name further programs in it")
	cli.Main(cmd)
}

func (r release) buildAll(ctx context.Context, targets []string) error {
	if err := cmp.Or(os.RemoveAll(output), os.MkdirAll(output, 0o755)); err != nil {
		return err
	}
	for _, target := range targets {
		fmt.Printf("building %s for %s\n", r.version, target)
		if err := r.build(ctx, target); err != nil {
			return fmt.Errorf("%s: %w", target, err)
		}
	}
	return writeChecksums(output)
}

// build compiles static binaries for a target, and packs them.
func (r release) build(ctx context.Context, target string) error {
	const binaries = output + "/bin"
	defer os.RemoveAll(binaries)
	args := []string{"build", "-trimpath", "-buildvcs=false", "-ldflags=-s -X main.version=" + r.version, "-o", binaries + "/"}
	if err := runGo(ctx, staticBuild(target), append(args, programs...)...); err != nil {
		return err
	}
	return r.pack(ctx, target, binaries, output)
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
	variables := []string{"ARCH=" + arch, "VERSION=" + r.version, "BINARIES=" + binaries, fmt.Sprint("SOURCE_DATE_EPOCH=", r.time.Unix())}
	for _, format := range []string{"deb", "rpm"} {
		err := runGo(ctx, variables, "run", nfpm, "package", "--config", deploy+"linux/nfpm.yaml", "--packager", format, "--target", base+"."+format)
		if err != nil {
			return err
		}
	}
	return nil
}

// staticBuild returns the go command's variables for a static binary of a target.
func staticBuild(target string) []string {
	system, arch, _ := strings.Cut(target, "/")
	return []string{"CGO_ENABLED=0", "GOOS=" + system, "GOARCH=" + arch}
}

// runGo runs the go command with additional environment variables.
func runGo(ctx context.Context, variables []string, args ...string) error {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), variables...), os.Stdout, os.Stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("go %s: %w", strings.Join(args, " "), err)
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
