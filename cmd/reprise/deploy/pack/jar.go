package main

import (
	"cmp"
	"context"
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

const (
	mavenGroup    = "io.github.reprise-mq"
	mavenArtifact = "reprise-junit"
	javaPackage   = "io.github.reprisemq.junit"
	javaPOM       = deploy + "java/pom.xml"
	javaSources   = deploy + "java/src/main/java"
	javaResources = deploy + "java/src/main/resources"
	javaRelease   = "25"
)

// missingForJava returns the first tool that the jar needs and that does not run, or "". To find a tool on the PATH
// is not enough, because macOS has a javac without any JDK.
func missingForJava(ctx context.Context) string {
	for _, probe := range [][]string{{"javac", "--release", javaRelease, "-version"}, {"mvn", "--version"}} {
		if exec.CommandContext(ctx, probe[0], probe[1:]...).Run() != nil {
			return probe[0]
		}
	}
	return ""
}

// writeJar writes the jar for JUnit to a folder, and a bundle with all that Maven Central demands but the signatures.
// The jar has the binaries of all targets, so that one dependency serves a whole team, with Maven or Gradle.
func (r release) writeJar(ctx context.Context, binaries map[string]string, folder string) error {
	compiled, err := os.MkdirTemp("", "reprise-java-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(compiled)
	if err := compileJava(ctx, compiled); err != nil {
		return err
	}
	template, err := os.ReadFile(javaPOM)
	if err != nil {
		return err
	}
	pom := strings.Replace(string(template), "<version>0-SNAPSHOT<", "<version>"+r.mavenVersion()+"<", 1)
	// Maven's install-file takes the coordinates from this copy.
	extra := []member{generated("META-INF/maven/"+mavenGroup+"/"+mavenArtifact+"/pom.xml", pom)}
	for _, target := range slices.Sorted(maps.Keys(binaries)) {
		members, err := javaCommands(target, binaries[target])
		if err != nil {
			return err
		}
		extra = append(extra, members...)
	}

	jar, jarErr := r.jar(extra, compiled+"/classes", javaResources)
	sources, sourcesErr := r.jar(nil, javaSources, javaResources)
	javadoc, javadocErr := r.jar(nil, compiled+"/javadoc")
	if err := cmp.Or(jarErr, sourcesErr, javadocErr); err != nil {
		return err
	}
	name := mavenArtifact + "-" + r.mavenVersion()
	bundle := r.mavenLayout(map[string][]byte{
		name + ".jar":         jar,
		name + ".pom":         []byte(pom),
		name + "-sources.jar": sources,
		name + "-javadoc.jar": javadoc,
	})
	return cmp.Or(
		os.WriteFile(folder+"/"+name+".jar", jar, 0o644),
		writeZip(folder+"/"+name+"-bundle.zip", r.time, bundle))
}

// compileJava fills the subfolders classes and javadoc of a folder. Maven only fetches the libraries.
func compileJava(ctx context.Context, folder string) error {
	err := run(ctx, nil, "mvn", "--quiet", "--batch-mode", "--file", javaPOM, "-Dmdep.outputFile="+folder+"/classpath",
		"org.apache.maven.plugins:maven-dependency-plugin:3.11.0:build-classpath")
	if err != nil {
		return err
	}
	classpath, err := os.ReadFile(folder + "/classpath")
	if err != nil {
		return err
	}
	sources, err := filepath.Glob(javaSources + "/" + strings.ReplaceAll(javaPackage, ".", "/") + "/*.java")
	if err != nil {
		return err
	}
	common := append([]string{"--release", javaRelease, "-encoding", "UTF-8", "-classpath", string(classpath)}, sources...)
	if err := run(ctx, nil, "javac", append([]string{"-g", "-d", folder + "/classes"}, common...)...); err != nil {
		return err
	}
	return run(ctx, nil, "javadoc", append([]string{"-quiet", "-notimestamp", "-d", folder + "/javadoc"}, common...)...)
}

// javaCommands returns a target's binaries where the class Commands looks for them. Their digest names the folder
// into which that class unpacks them.
func javaCommands(target, binaries string) ([]member, error) {
	prefix := strings.ReplaceAll(javaPackage, ".", "/") + "/" + target + "/"
	members := commands(prefix, binaries)
	digest := sha256.New()
	for _, m := range members {
		data, err := m.read()
		if err != nil {
			return nil, err
		}
		digest.Write(data)
	}
	return append(members,
		generated(prefix+"digest", fmt.Sprintf("%.8x", digest.Sum(nil))),
		copied(prefix+thirdParty, binaries+"/"+thirdParty)), nil
}

// jar returns a jar with the files below some folders, and further members.
func (r release) jar(extra []member, folders ...string) ([]byte, error) {
	manifest := "Manifest-Version: 1.0\nAutomatic-Module-Name: " + javaPackage + "\n"
	members := []member{generated("META-INF/MANIFEST.MF", manifest), copied("META-INF/LICENSE", "LICENSE")}
	for _, folder := range folders {
		files, err := tree(folder)
		if err != nil {
			return nil, err
		}
		members = append(members, files...)
	}
	return zipped(r.time, append(members, extra...))
}

// mavenLayout returns files under their paths in a Maven repository, with the checksums that Maven Central demands.
func (r release) mavenLayout(files map[string][]byte) (members []member) {
	folder := strings.ReplaceAll(mavenGroup, ".", "/") + "/" + mavenArtifact + "/" + r.mavenVersion() + "/"
	for _, name := range slices.Sorted(maps.Keys(files)) {
		members = append(members,
			generated(folder+name, string(files[name])),
			generated(folder+name+".md5", fmt.Sprintf("%x", md5.Sum(files[name]))),
			generated(folder+name+".sha1", fmt.Sprintf("%x", sha1.Sum(files[name]))))
	}
	return members
}
