package partition

import (
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/internal/pages"
)

// staged is a copy of batches with free space before them. The command's header is written there later, so
// that the event loop need not copy the batches.
type staged []byte

// stage copies batches behind so many free bytes.
func stage(free int, batches []byte) (_ staged, copied []byte) {
	s := pages.Join(make([]byte, free), batches)
	return s, s[free:]
}

// join returns the command that has a head and ends with batches. It copies them only if s is nil.
func (s staged) join(head, batches []byte) []byte {
	head = codec.AppendUvarint(head, uint64(len(batches)))
	if s == nil {
		return append(head, batches...)
	}
	s = s[len(s)-len(batches)-len(head):]
	copy(s, head)
	return s
}
