package main

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"os"
	"time"
)

// member is a file of an archive.
type member struct {
	name string
	mode int64
	read func() ([]byte, error)
}

func copied(name, source string) member {
	return member{name, 0o644, func() ([]byte, error) { return os.ReadFile(source) }}
}

func generated(name, text string) member {
	return member{name, 0o644, func() ([]byte, error) { return []byte(text), nil }}
}

// commands returns the binaries of a folder, with a prefix before their names.
func commands(prefix, binaries string) (members []member) {
	for _, name := range []string{"reprise", "reprise-sim"} {
		m := copied(prefix+name, binaries+"/"+name)
		m.mode = 0o755
		members = append(members, m)
	}
	return members
}

// contents returns the files of the archive for an operating system. binaries is their folder.
func contents(system, binaries string) []member {
	members := append(commands("", binaries),
		copied("LICENSE", "LICENSE"),
		copied(thirdParty, binaries+"/"+thirdParty),
		copied("monitoring/alerts.yml", deploy+"monitoring/alerts.yml"),
		copied("monitoring/dashboard.json", deploy+"monitoring/dashboard.json"))
	if system == "linux" {
		members = append(members,
			copied("reprise.service", deploy+"linux/reprise.service"),
			copied("reprise.yaml", deploy+"linux/reprise.yaml"))
	}
	return members
}

// writeArchive writes a compressed tar file, which unpacks into the folder top. It does not
// run tar, because GNU's and BSD's have different flags for owners and times.
func writeArchive(path, top string, modified time.Time, members []member) (err error) {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	compressed := gzip.NewWriter(file)
	archive := tar.NewWriter(compressed)
	defer func() { err = errors.Join(err, archive.Close(), compressed.Close(), file.Close()) }()
	for _, m := range members {
		data, err := m.read()
		if err != nil {
			return err
		}
		header := tar.Header{Name: top + "/" + m.name, Mode: m.mode, Size: int64(len(data)), ModTime: modified}
		if err := archive.WriteHeader(&header); err != nil {
			return err
		}
		if _, err := archive.Write(data); err != nil {
			return err
		}
	}
	return nil
}
