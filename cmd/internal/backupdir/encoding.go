package backupdir

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
)

// newestVersion is the highest version of the format that this release reads.
const newestVersion = 5

// Version returns the lowest version of the format that can hold the manifest.
func (m *Manifest) Version() int {
	if m.hasGroup(Group.hasRanges) {
		return 5
	}
	if m.hasGroup(func(g Group) bool { return g.Share }) { // an older release would restore it as a consumer group
		return 4
	}
	hasTail := func(t Topic) bool {
		return slices.ContainsFunc(t.Partitions, func(p Partition) bool { return p.Tail > 0 })
	}
	version := 1
	if len(m.Incomplete)+len(m.Earlier) > 0 || slices.ContainsFunc(m.Topics, hasTail) {
		version = 2
	}
	for f := range m.Files {
		if f.AppendTimes {
			return 3
		}
		if f.Sparse {
			version = 2
		}
	}
	return version
}

// hasGroup reports whether a group of any run passes a test.
func (m *Manifest) hasGroup(test func(Group) bool) bool {
	return slices.ContainsFunc(m.Groups, test) || slices.ContainsFunc(m.Earlier, func(e Earlier) bool { return e.hasGroup(test) })
}

// maxManifestBytes is enough for about three million record files or group offsets.
const maxManifestBytes = 256 << 20

func heading(name string) string { return "reprise backup " + name + " " }

func trailer(data []byte) []byte { return fmt.Appendf(nil, "sha256 %x\n", sha256.Sum256(data)) }

// encode returns the contents of the manifest or the progress file.
func encode(name string, m *Manifest) ([]byte, error) {
	if err := m.check(); err != nil {
		return nil, err
	}
	out := bytes.NewBufferString(heading(name) + strconv.Itoa(m.Version()) + "\n")
	if err := json.NewEncoder(out).Encode(m); err != nil {
		return nil, err
	}
	if out.Write(trailer(out.Bytes())); out.Len() > maxManifestBytes {
		return nil, fmt.Errorf("it would exceed %d MiB; spread the topics over several folders", maxManifestBytes>>20)
	}
	return out.Bytes(), nil
}

// decode reads the version first, because a later format may have another checksum.
func decode(name string, data []byte) (*Manifest, error) {
	line, rest, _ := bytes.Cut(data, []byte("\n"))
	number, ok := bytes.CutPrefix(line, []byte(heading(name)))
	version, err := strconv.Atoi(string(number))
	if !ok || err != nil {
		return nil, fmt.Errorf("its first line is not %q and a version", heading(name))
	}
	if version < 1 || version > newestVersion {
		return nil, fmt.Errorf("%w, %d; this release reads up to version %d, so use a newer one", ErrVersion, version, newestVersion)
	}
	body, sum, _ := bytes.Cut(rest, []byte("\n"))
	if !bytes.Equal(sum, trailer(data[:len(data)-len(sum)])) {
		return nil, errChecksum
	}
	var m Manifest
	if err := json.Unmarshal(body, &m); err != nil {
		return nil, err
	}
	return &m, m.check()
}

var errChecksum = errors.New("its checksum does not match")
