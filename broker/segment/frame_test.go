package segment

import (
	"encoding/binary"
	"hash/crc32"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/api"
)

// A checksum that changes still agrees with itself, so no simulation notices that stored logs no longer open.
func TestHeaderSumIsThatOfTheFormat(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		group, header := rapid.Uint64().Draw(t, "group"), rapid.SliceOfN(rapid.Byte(), 0, headerBytes).Draw(t, "header")
		want := crc32.Checksum(append(binary.LittleEndian.AppendUint64(nil, group), header...), crc32.MakeTable(crc32.Castagnoli))
		if got := headerSum(api.GroupID(group), header); got != want {
			t.Fatalf("got %#x, want %#x", got, want)
		}
	})
}
