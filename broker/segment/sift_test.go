package segment

import (
	"bytes"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
)

// Any bytes overwrite any part of a file. Sift finds each frame that they have spared.
func FuzzSift(f *testing.F) {
	state := encodeState(&firstState, 0, termStart{}, nil)
	whole, starts := appendFrame(testGroup, nil, &state), []int{0}
	const frames = 8
	for i := range frames {
		starts = append(starts, len(whole))
		whole = appendFrame(testGroup, whole, &Frame{
			Kind: KindRecords, Index: state.Index + 1 + api.Index(i), Term: state.Term, Base: state.Base + api.Offset(i), Count: 1, Data: []byte("record"),
		})
	}
	starts = append(starts, len(whole))
	f.Add(uint(0), []byte("damage"))
	f.Add(uint(starts[3]+5), make([]byte, 100))
	f.Fuzz(func(t *testing.T, at uint, damage []byte) {
		file := bytes.Clone(whole)
		copy(file[at%uint(len(file)):], damage)
		intact := map[api.Index]bool{}
		s := sifter{
			log: Log{Group: testGroup}, synced: state.Index + frames, buffer: file,
			files: []File{{Segment: state.Index, Length: int64(len(file))}},
			visit: func(found Found) { intact[found.Index] = found.Intact }, done: func(error) {},
		}
		s.run()
		for i := range frames + 1 {
			spared := bytes.Equal(file[starts[i]:starts[i+1]], whole[starts[i]:starts[i+1]])
			if found := intact[state.Index+api.Index(i)]; found != spared {
				t.Errorf("frame %d: found %v, spared %v", i, found, spared)
			}
		}
	})
}
