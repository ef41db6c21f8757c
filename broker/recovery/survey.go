package recovery

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/segment"
)

// Survey is all that a plan needs to know of one survivor. It has no records, but it has the
// cluster's metadata with the nodes' tokens and the users' credentials.
type Survey struct {
	Cluster string
	Node    meta.Survivor
	// Taken and Nonce make the surveys of two copies of a folder differ, and so the new cluster ids.
	Taken api.Milliseconds
	Nonce []byte
	// Journal is a fingerprint of the node's journal. It changes when any log does.
	Journal string
	// OutOfDate is set if another node has found that the folder is an old copy. The node may have run on that copy.
	OutOfDate bool `json:",omitempty"`
	// Term is the highest term of any replica.
	Term api.Term
	// Logs has the logs of which some part is readable, and Unreadable the others. Both ascend.
	Logs       []Log
	Unreadable []api.GroupID
	// Markers has the recent markers of all logs.
	Markers outcomes
}

// Log describes a replica's log as if all its entries were committed.
type Log struct {
	Group    api.GroupID
	Replica  api.ReplicaID
	Last     api.Index
	LastTerm api.Term
	Conf     *raftpb.ConfState
	// The log has the offsets from Start up to End. Those below Committed were known to be committed.
	Start, Committed, End api.Offset
	// Trimmed is set only by earlier releases. The checksums of their surveys cover it.
	Trimmed api.Offset `json:",omitempty"`
	// ConfigVersion is that of the topic's configs that the partition has applied.
	ConfigVersion uint64
	// Open has the open transactions of a partition.
	Open []openTransaction `json:",omitempty"`
	// State is the saved state of the meta group or of a shard. Decisions are a shard's recent ones.
	State     []byte   `json:",omitempty"`
	Decisions outcomes `json:",omitempty"`
	// UnconfirmedTopics is how many of meta's latest topic ids come from entries not known to be committed.
	UnconfirmedTopics uint64 `json:",omitempty"`

	// Folder is the number of the log's folder, if no journal has it or the log is Rebuilt.
	Folder uint64 `json:",omitempty"`
	// First names the oldest segment that stays.
	First api.Index
	// LostTail is set if the entry after Last is damaged. The files then have to end at Cut.
	LostTail bool         `json:",omitempty"`
	Cut      segment.File `json:",omitzero"`
	// Rebuilt is set if a partition's log is damaged before Last, so that its records go into a new one.
	// Destroyed has the offsets that no intact entry covers, ascending.
	Rebuilt   bool            `json:",omitempty"`
	Destroyed []partition.Gap `json:",omitempty"`
	// Doubtful has, for each of Open in a rebuilt log, its offsets if its marker may be destroyed.
	Doubtful [][]partition.Gap `json:",omitempty"`
	// CopyBytes is about the size of the new log, if the log is Rebuilt.
	CopyBytes int64 `json:",omitempty"`
	// RescuedAfter is the last entry of the segments, if later ones come from a damaged journal.
	RescuedAfter *journal.Base `json:",omitempty"`
}

// MaxSurveyBytes limits a survey file, and all surveys of a recovery together.
const MaxSurveyBytes = 1 << 30

// ErrSurvey: a file is no survey, or is damaged. Write it again.
var ErrSurvey = errors.New("not a survey, or a damaged one, or one of another release")

const format = 2

// envelope is the contents of a file; see the package comment.
type envelope struct {
	Format  int
	SHA256  string
	Node    api.NodeID
	Surveys []*Survey
	// Tails has records, so it is only in the file that stays in the data folder.
	Tails tails `json:",omitempty"`
}

// Encode returns the contents of a survey file.
func (s *Survey) Encode() []byte { return seal(s.Node.ID, []*Survey{s}).encode() }

// DecodeSurvey reads a survey file.
func DecodeSurvey(data []byte) (*Survey, error) {
	e, err := unseal(data)
	if err != nil {
		return nil, err
	}
	return surveyOf(e.Surveys, e.Node), nil
}

func seal(node api.NodeID, surveys []*Survey) envelope {
	return envelope{Node: node, Surveys: surveys}.sealed()
}

func (e envelope) sealed() envelope {
	e.Format = cmp.Or(e.Format, format)
	e.SHA256 = ""
	e.SHA256 = digest(e.encode())
	return e
}

func (e envelope) encode() []byte {
	data, err := json.Marshal(e)
	if err != nil {
		panic(fmt.Sprintf("recovery: encode surveys: %v", err))
	}
	return append(data, '\n')
}

func unseal(data []byte) (envelope, error) {
	var e envelope
	switch err := json.Unmarshal(data, &e); {
	case e.Format > format, e.Format < format && len(e.Surveys) > 1:
		// The earlier release may have finished some survivors. This release would give the remaining ones
		// the same cluster id, but different metadata.
		return e, fmt.Errorf("the survey has format %d, and this release knows %d; use one release for the whole recovery, on all survivors", e.Format, format)
	case err != nil || slices.Contains(e.Surveys, nil) || surveyOf(e.Surveys, e.Node) == nil || e.sealed().SHA256 != e.SHA256:
		return e, ErrSurvey
	}
	return e, nil
}

// surveyOf returns the survey of a node, or nil.
func surveyOf(surveys []*Survey, node api.NodeID) *Survey {
	if i := slices.IndexFunc(surveys, func(s *Survey) bool { return s.Node.ID == node }); i >= 0 {
		return surveys[i]
	}
	return nil
}

func digest(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}
