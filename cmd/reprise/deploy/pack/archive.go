package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/flate"
	"compress/gzip"
	"errors"
	"hash/crc32"
	"io/fs"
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

func executable(name, source string) member {
	m := copied(name, source)
	m.mode = 0o755
	return m
}

var commandNames = []string{"reprise", "reprise-sim"}

// commands returns the binaries of a folder, with a prefix before their names.
func commands(prefix, binaries string) (members []member) {
	for _, name := range commandNames {
		members = append(members, executable(prefix+name, binaries+"/"+name))
	}
	return members
}

// tree returns the files below a folder, under their relative paths.
func tree(folder string) (members []member, err error) {
	err = fs.WalkDir(os.DirFS(folder), ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			members = append(members, copied(path, folder+"/"+path))
		}
		return err
	})
	return members, err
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

func writeZip(path string, modified time.Time, members []member) error {
	data, err := zipped(modified, members)
	if err != nil {
		return err
	}
	return os.WriteFile(path, data, 0o644)
}

// zipped returns a zip archive. It compresses each member first, so that the sizes can stand in the member's header.
// Otherwise they would follow in a "data descriptor", for which the Python Package Index refuses a wheel.
func zipped(modified time.Time, members []member) ([]byte, error) {
	const formatVersion = 20 // 2.0 has brought Deflate
	var packed bytes.Buffer
	archive := zip.NewWriter(&packed)
	for _, m := range members {
		data, err := m.read()
		if err != nil {
			return nil, err
		}
		compressed := deflated(data)
		header := zip.FileHeader{
			Name:               m.name,
			Method:             zip.Deflate,
			CreatorVersion:     formatVersion,
			ReaderVersion:      formatVersion,
			CRC32:              crc32.ChecksumIEEE(data),
			CompressedSize64:   uint64(len(compressed)),
			UncompressedSize64: uint64(len(data)),
		}
		header.SetMode(fs.FileMode(m.mode))
		// CreateRaw ignores the field Modified, which has replaced this method.
		header.SetModTime(modified)
		file, err := archive.CreateRaw(&header)
		if err != nil {
			return nil, err
		}
		if _, err := file.Write(compressed); err != nil {
			return nil, err
		}
	}
	err := archive.Close()
	return packed.Bytes(), err
}

func deflated(data []byte) []byte {
	// Nothing here can fail: the level is valid, and a buffer takes all that is written.
	var compressed bytes.Buffer
	writer, _ := flate.NewWriter(&compressed, 5)
	_, _ = writer.Write(data)
	_ = writer.Close()
	return compressed.Bytes()
}
