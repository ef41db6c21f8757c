package main

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"os"
	"path/filepath"
	"time"
)

// member is a file of an archive.
type member struct {
	name, source string
	mode         int64
}

// contents returns the files of the archive for an operating system. binaries is their folder.
func contents(system, binaries string) []member {
	members := []member{
		{"reprise", binaries + "/reprise", 0o755},
		{"reprise-sim", binaries + "/reprise-sim", 0o755},
		{"LICENSE", "LICENSE", 0o644},
		{"monitoring/alerts.yml", deploy + "monitoring/alerts.yml", 0o644},
		{"monitoring/dashboard.json", deploy + "monitoring/dashboard.json", 0o644},
	}
	if system == "linux" {
		members = append(members,
			member{"reprise.service", deploy + "linux/reprise.service", 0o644},
			member{"reprise.yaml", deploy + "linux/reprise.yaml", 0o644})
	}
	return members
}

// writeArchive writes base.tar.gz, which unpacks into a folder with the name of base. It does not
// run tar, because GNU's and BSD's have different flags for owners and times.
func writeArchive(base string, modified time.Time, members []member) (err error) {
	file, err := os.Create(base + ".tar.gz")
	if err != nil {
		return err
	}
	compressed := gzip.NewWriter(file)
	archive := tar.NewWriter(compressed)
	defer func() { err = errors.Join(err, archive.Close(), compressed.Close(), file.Close()) }()
	for _, m := range members {
		data, err := os.ReadFile(m.source)
		if err != nil {
			return err
		}
		header := tar.Header{Name: filepath.Base(base) + "/" + m.name, Mode: m.mode, Size: int64(len(data)), ModTime: modified}
		if err := archive.WriteHeader(&header); err != nil {
			return err
		}
		if _, err := archive.Write(data); err != nil {
			return err
		}
	}
	return nil
}
