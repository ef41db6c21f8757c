package raftentry

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/internal/crc"
)

func TestSumSurvivesTheProtobufLibrary(t *testing.T) {
	b, err := proto.Marshal(New(1, 2, raftpb.EntryNormal, []byte("data")).WithSum(7))
	e := &raftpb.Entry{}
	if err != nil || proto.Unmarshal(b, e) != nil || Sum(e) != 7 {
		t.Errorf("got %v, %v", e, err)
	}
	if tag := protowire.AppendTag(nil, SumField, protowire.Fixed32Type); string(tag) != sumTag {
		t.Errorf("the tag is %x", tag)
	}
	if got := Sum(&raftpb.Entry{Data: e.Data}); got != crc.Sum(e.Data) {
		t.Errorf("an entry that carries no CRC has %x", got)
	}
}
