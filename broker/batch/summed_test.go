package batch

import (
	"errors"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/prng"
)

func TestParseSummedAgreesWithParse(t *testing.T) {
	random := prng.New(1)
	for range 200 {
		value := make([]byte, random.Between(300, 300<<random.Between(0, 10)))
		for i := 0; i < len(value); i += 97 {
			value[i] = byte(random.Uint64())
		}
		data, err := Encode([]Record{{Value: value}}, NoProducer, Plain{})
		if err != nil {
			t.Fatal(err)
		}
		head := value[:random.Between(0, 300)]
		whole := slices.Concat(head, data)
		want, _ := Parse(data)
		if got, err := ParseSummed(whole, len(head), Sum(whole)); err != nil || got != want {
			t.Fatalf("%d bytes after %d: %+v, %v, want %+v", len(data), len(head), got, err, want)
		}
		if got := DeriveSum(whole, len(head)); got != Sum(whole) {
			t.Fatalf("%d bytes after %d: derived %x, want %x", len(data), len(head), got, Sum(whole))
		}
		at := random.Between(atCRC, int64(len(data)-1))
		whole[len(head)+int(at)] ^= 1 << random.Between(0, 7)
		if _, err := ParseSummed(whole, len(head), Sum(whole)); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("a bit changed at %d of %d bytes: %v", at, len(data), err)
		}
	}
}
