package batch

import (
	"bytes"
	"errors"
	"testing"
)

func TestMarkersAreReadBackButNotAcceptedFromClients(t *testing.T) {
	for _, commit := range []bool{false, true} {
		want := Marker{Producer: 7, Epoch: 3, Commit: commit, CoordinatorTerm: 9}
		data := EncodeMarker(want, 1000)
		if got, ok := ParseMarker(data); !ok || got != want || !IsControl(data) {
			t.Errorf("read %+v, %v; want %+v", got, ok, want)
		}
		if _, err := new(Checker).Check(data, MaxBytes); !errors.Is(err, ErrInvalid) {
			t.Errorf("a client's marker: %v", err)
		}
	}
}

func TestClearTransactionalGivesThePlainBatch(t *testing.T) {
	records := []Record{{Value: []byte("a")}}
	plain, _ := Encode(records, Producer{ID: 7}, Plain{})
	data, _ := Encode(records, Producer{ID: 7, Transactional: true}, Plain{})
	if info, err := Parse(data); err != nil || !info.Transactional || info.Control || TransactorOf(data) != 7 {
		t.Fatalf("parsed %+v, %v", info, err)
	}
	if ClearTransactional(data); !bytes.Equal(data, plain) {
		t.Errorf("got %x, want %x", data, plain)
	}
}
