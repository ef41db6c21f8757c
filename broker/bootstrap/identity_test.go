package bootstrap

import (
	"reflect"
	"testing"
)

func FuzzDecodeIdentity(f *testing.F) {
	founder := Identity{Cluster: "c", Node: 1, Replica: 1, Token: []byte("0123456789abcdef"), Founded: "n1:1", SegmentBytes: 1 << 20}
	f.Add(founder.Encode())
	f.Add(Identity{Token: []byte("t")}.Encode())
	f.Add([]byte(identityMagic))
	f.Fuzz(func(t *testing.T, data []byte) {
		who, ok := DecodeIdentity(data)
		if !ok {
			return
		}
		again, ok := DecodeIdentity(who.Encode())
		if !ok || !reflect.DeepEqual(again, who) {
			t.Fatalf("%+v comes back as %+v", who, again)
		}
	})
}

// After a crash, a file may hold only a part of an identity. Such a file is not accepted.
func TestIdentityIsWholeOrNone(t *testing.T) {
	b := Identity{Cluster: "c", Node: 300, Replica: 2, Token: []byte("0123456789abcdef")}.Encode()
	for cut := range b {
		if _, ok := DecodeIdentity(b[:cut]); ok {
			t.Errorf("%d of %d bytes are taken for an identity", cut, len(b))
		}
	}
	for bit := range len(b) * 8 {
		b[bit/8] ^= 1 << (bit % 8)
		if _, ok := DecodeIdentity(b); ok {
			t.Errorf("an identity with bit %d flipped is taken for one", bit)
		}
		b[bit/8] ^= 1 << (bit % 8)
	}
}
