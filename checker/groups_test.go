package checker_test

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

// groupRuns are histories of a consumer group, with the names of their anomalies.
var groupRuns = map[string]struct {
	run  func(*reading)
	want []checker.Name
}{
	"a fetch that fails after some records": {func(r *reading) {
		r.assigned(1, 0, false)
		r.takesAndFails(1, 2)
		r.takes(1, 4)
		r.commits(1, 4)
		r.revoked(1)
	}, nil},
	"one hands over to the next": {func(r *reading) {
		r.assigned(1, 0, false)
		r.takes(1, 4)
		r.commits(1, 4)
		r.revoked(1)
		r.asks(4)
		r.assigned(2, 4, true)
		r.takes(2, 2)
		r.commits(2, 6)
		r.asks(6)
	}, nil},
	"an expired member reads on, and its commit is refused": {func(r *reading) {
		r.assigned(1, 0, false)
		r.takes(1, 2)
		r.assigned(2, 0, false)
		r.takes(1, 2)
		r.refused(1, 4)
		r.lost(1)
		r.takes(2, 4)
		r.commits(2, 4)
		r.asks(4)
	}, nil},
	"a commit of unknown fate is seen, or not": {func(r *reading) {
		r.assigned(1, 0, false)
		r.takes(1, 4)
		r.tries(1, 2)
		r.asks(histories.NoOffset)
		r.tries(1, 4)
		r.asks(4)
	}, nil},
	"two read at once, and both end in order": {func(r *reading) {
		r.assigned(1, 0, false)
		r.takes(1, 2)
		r.assigned(2, 0, false)
		r.revoked(1)
		r.takes(2, 2)
	}, []checker.Name{checker.TwoOwners}},
	"two read at once, and never end": {func(r *reading) {
		r.assigned(1, 0, false)
		r.assigned(2, 0, false)
		for range 3 {
			r.takes(1, 2)
			r.takes(2, 2)
		}
	}, []checker.Name{checker.TwoOwners}},
	"one that died had read before another begins": {func(r *reading) {
		r.assigned(1, 0, false)
		r.takes(1, 2)
		r.assigned(2, 0, false)
		r.takes(2, 2)
	}, nil},
	"a stale member begins after its successor": {func(r *reading) {
		r.assigned(2, 0, false)
		r.takes(2, 1)
		r.commits(2, 1)
		r.assignedStale(1)
		r.takes(1, 2)
		r.takes(2, 1)
		r.commits(2, 2)
		r.revoked(2)
	}, nil},
	"a stale member begins at an offset that nobody committed": {func(r *reading) {
		r.assigned(2, 0, false)
		r.takes(2, 2)
		r.recorder.Note(0, histories.Note{Op: histories.Assigned, Group: "g", Member: 1, Topic: topicOfGroup, Offset: 1, Committed: true, Stale: true})
	}, []checker.Name{checker.CommitPhantom}},
	"a stale member commits": {func(r *reading) {
		r.assigned(2, 0, false)
		r.assignedStale(1)
		r.takes(1, 2)
		r.commits(1, 2)
	}, []checker.Name{checker.ZombieCommit}},
	"a stale member hides no later takeover": {func(r *reading) {
		r.assigned(2, 0, false)
		r.takes(2, 2)
		r.assignedStale(1)
		r.assigned(3, 0, false)
		r.commits(2, 2)
		r.lost(2)
	}, []checker.Name{checker.ZombieCommit}},
	"the first member cannot be stale": {func(r *reading) {
		r.assignedStale(1)
		r.assigned(2, 0, false)
		r.revoked(1)
	}, []checker.Name{checker.TwoOwners}},
	"a commit after another has begun": {func(r *reading) {
		r.assigned(1, 0, false)
		r.takes(1, 2)
		r.assigned(2, 0, false)
		r.commits(1, 2)
		r.lost(1)
	}, []checker.Name{checker.ZombieCommit}},
	"the start of another member is committed after one has died": {func(r *reading) {
		r.assigned(1, 0, false)
		r.commits(2, 0)
		r.assigned(2, 0, false)
		r.takes(2, 2)
	}, nil},
	"a commit of what nobody was handed": {func(r *reading) {
		r.assigned(1, 0, false)
		r.takes(1, 2)
		r.commits(1, 3)
	}, []checker.Name{checker.CommitAhead, checker.Unprocessed}},
	"who fails at work leaves it to the next": {func(r *reading) {
		r.assigned(1, 0, false)
		r.takes(1, 2)
		r.processed(1)
		r.commits(1, 2)
		r.takes(1, 2)
		r.assigned(2, 2, true)
		r.takes(2, 2)
		r.processed(2)
		r.commits(2, 4)
	}, nil},
	"a commit of what is still worked on": {func(r *reading) {
		r.assigned(1, 0, false)
		r.takes(1, 2)
		r.processed(1)
		r.takes(1, 2)
		r.commits(1, 4)
		r.processed(1)
	}, []checker.Name{checker.CommitAhead}},
	"a commit before any work is done": {func(r *reading) {
		r.assigned(1, 0, false)
		r.takes(1, 2)
		r.commits(1, 2)
		r.processed(1)
	}, []checker.Name{checker.CommitAhead}},
	"what was worked on when its member failed is left out": {func(r *reading) {
		r.assigned(1, 0, false)
		r.takes(1, 2)
		r.processed(1)
		r.takes(1, 2)
		r.tries(1, 2)
		r.lost(1)
		r.assigned(2, 4, false)
		r.takes(2, 2)
		r.processed(2)
		r.commits(2, 6)
	}, []checker.Name{checker.StartAhead, checker.Unprocessed}},
	"work that ends when the partition is lost counts for nothing": {func(r *reading) {
		r.assigned(1, 0, false)
		r.takes(1, 2)
		r.lost(1)
		r.processed(1)
		r.assigned(2, 2, false)
		r.takes(2, 2)
		r.processed(2)
		r.commits(2, 4)
	}, []checker.Name{checker.StartAhead, checker.Unprocessed}},
	"a commit that is forgotten": {func(r *reading) {
		r.assigned(1, 0, false)
		r.takes(1, 4)
		r.commits(1, 2)
		r.commits(1, 4)
		r.asks(2)
	}, []checker.Name{checker.CommitRegress}},
	"a commit of less is taken, and sets nothing back": {func(r *reading) {
		r.assigned(1, 0, false)
		r.takes(1, 4)
		r.commits(1, 4)
		r.commits(1, 2)
		r.asks(4)
	}, nil},
	"a commit of less sets the group back": {func(r *reading) {
		r.assigned(1, 0, false)
		r.takes(1, 4)
		r.commits(1, 4)
		r.commits(1, 2)
		r.asks(2)
	}, []checker.Name{checker.CommitRegress}},
	"a read that goes back behind another": {func(r *reading) {
		r.assigned(1, 0, false)
		r.takes(1, 4)
		r.tries(1, 4)
		r.asks(4)
		r.asks(histories.NoOffset)
	}, []checker.Name{checker.CommitRegress}},
	"an offset that nobody committed": {func(r *reading) {
		r.assigned(1, 0, false)
		r.takes(1, 4)
		r.refused(1, 3)
		r.commits(1, 2)
		r.asks(3)
	}, []checker.Name{checker.CommitPhantom}},
	"the next begins behind the commit": {func(r *reading) {
		r.assigned(1, 0, false)
		r.takes(1, 4)
		r.commits(1, 4)
		r.revoked(1)
		r.assigned(2, 2, false)
		r.takes(2, 2)
	}, []checker.Name{checker.StartBehind}},
	"the next begins beyond the commit": {func(r *reading) {
		r.assigned(1, 0, false)
		r.takes(1, 2)
		r.commits(1, 2)
		r.revoked(1)
		r.assigned(2, 4, false)
		r.takes(2, 2)
		r.commits(2, 6)
	}, []checker.Name{checker.StartAhead, checker.Unprocessed}},
	"who comes after one that died begins where that had committed": {func(r *reading) {
		r.assigned(1, 0, false)
		r.takes(1, 4)
		r.commits(1, 4)
		r.assigned(2, 4, true)
		r.takes(2, 2)
	}, nil},
	"what one that died had committed is forgotten": {func(r *reading) {
		r.assigned(1, 0, false)
		r.takes(1, 4)
		r.commits(1, 4)
		r.assigned(2, 0, false)
		r.takes(2, 4)
	}, []checker.Name{checker.StartBehind}},
	"the next begins beyond the commit, which is trimmed": {func(r *reading) {
		r.assigned(1, 0, false)
		r.takes(1, 2)
		r.commits(1, 2)
		r.revoked(1)
		r.deletes(4)
		r.assigned(2, 4, false)
		r.takes(2, 2)
	}, nil},
	"the next begins beyond the commit, and nobody commits again": {func(r *reading) {
		r.assigned(1, 0, false)
		r.takes(1, 2)
		r.commits(1, 2)
		r.revoked(1)
		r.assigned(2, 4, false)
		r.takes(2, 2)
	}, []checker.Name{checker.StartAhead}},
	"a commit of unknown fate that one began at is gone": {func(r *reading) {
		r.assigned(1, 0, false)
		r.takes(1, 4)
		r.tries(1, 4)
		r.lost(1)
		r.assigned(2, 4, true)
		r.revoked(2)
		r.assigned(3, 0, false)
	}, []checker.Name{checker.StartBehind}},
	"a commit of unknown fate that one began at, and the next": {func(r *reading) {
		r.assigned(1, 0, false)
		r.takes(1, 4)
		r.tries(1, 4)
		r.lost(1)
		r.assigned(2, 4, true)
		r.revoked(2)
		r.assigned(3, 4, true)
	}, nil},
	"records twice": {func(r *reading) {
		r.assigned(1, 0, false)
		r.takes(1, 4)
		r.jumps(1, 2)
		r.takes(1, 2)
	}, []checker.Name{checker.NonmonotonicPoll}},
	"records left out": {func(r *reading) {
		r.assigned(1, 0, false)
		r.takes(1, 2)
		r.jumps(1, 4)
		r.takes(1, 2)
	}, []checker.Name{checker.PollSkip}},
	"records left out that were deleted": {func(r *reading) {
		r.assigned(1, 0, false)
		r.takes(1, 2)
		r.deletes(4)
		r.jumps(1, 4)
		r.takes(1, 2)
	}, nil},
	"records are left out that a delete of unknown fate may have deleted": {func(r *reading) {
		r.triesToDelete(2)
		r.assigned(1, 0, false)
		r.jumps(1, 2)
		r.takes(1, 2)
		r.commits(1, 4)
	}, nil},
	"records are left out, and all may be deleted": {func(r *reading) {
		r.triesToDelete(-1)
		r.assigned(1, 0, false)
		r.jumps(1, 2)
		r.takes(1, 2)
		r.commits(1, 4)
	}, nil},
	"a record is left out beyond what a delete of unknown fate asked for": {func(r *reading) {
		r.triesToDelete(2)
		r.assigned(1, 0, false)
		r.jumps(1, 3)
		r.takes(1, 2)
		r.commits(1, 5)
	}, []checker.Name{checker.PollSkip, checker.Unprocessed}},
	"the first records are not those where it began": {func(r *reading) {
		r.assigned(1, 1, false)
		r.jumps(1, 3)
		r.takes(1, 2)
	}, []checker.Name{checker.PollSkip}},
	"the next begins where nobody committed": {func(r *reading) {
		r.assigned(1, 0, false)
		r.takes(1, 2)
		r.revoked(1)
		r.assigned(2, 2, true)
	}, []checker.Name{checker.CommitPhantom}},
	"records for who has given up": {func(r *reading) {
		r.assigned(1, 0, false)
		r.takes(1, 2)
		r.revoked(1)
		r.takes(1, 2)
	}, []checker.Name{checker.NotOwner}},
}

// If a group breaks a rule, the checker reports exactly the right anomalies. For similar histories
// that are legal, it reports none.
func TestGroups(t *testing.T) {
	for name, test := range groupRuns {
		t.Run(name, func(t *testing.T) {
			r := newReading()
			r.produce(6)
			test.run(r)
			if got := r.names(); !slices.Equal(got, test.want) {
				t.Errorf("found %v, want %v", got, test.want)
			}
		})
	}
}

// The checker finds no anomaly if a group follows the rules. Its members own the partition in turn.
// Each gives it up, dies, or reads on for a short time after its session expired.
func TestGroupsThatKeepToTheRules(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := newReading()
		r.produce(30)
		committed, member := histories.NoOffset, uint64(0)
		tells := rapid.Bool().Draw(t, "members tell when they are done")
		for range rapid.IntRange(1, 6).Draw(t, "spells") {
			former := member
			member++
			r.assigned(member, max(committed, 0), committed != histories.NoOffset)
			if former != 0 && rapid.Bool().Draw(t, "the former reads on") && r.at[former] >= 0 {
				if r.at[former] < r.end {
					r.takes(former, 1)
				}
				if tells {
					r.processed(former)
				}
				r.refused(former, r.at[former])
				r.lost(former)
			}
			for range rapid.IntRange(0, 3).Draw(t, "polls") {
				if left := int(r.end - r.at[member]); left > 0 {
					r.takes(member, rapid.IntRange(1, min(left, 4)).Draw(t, "records"))
				}
				if tells {
					r.processed(member)
				}
				switch rapid.IntRange(0, 2).Draw(t, "then") {
				case 0:
					r.commits(member, r.at[member])
					committed = r.at[member]
				case 1:
					r.asks(committed)
				}
			}
			if rapid.Bool().Draw(t, "ends in order") {
				r.revoked(member)
				r.at[member] = -1
			}
		}
		if got := r.names(); len(got) > 0 {
			t.Fatalf("found %v", got)
		}
	})
}

// A member skips two records after a DeleteRecords of unknown outcome. They may have been deleted,
// so the checker counts them as unjudged, and the verdict is Weak instead of Fail.
func TestUnjudgedRecordsOfGroup(t *testing.T) {
	r := newReading()
	r.produce(6)
	groupRuns["records are left out, and all may be deleted"].run(r)
	report := checker.Check(&r.h, nil, checker.Options{})
	if report.Verdict != checker.Weak || report.Groups[0].Unjudged != 2 {
		t.Errorf("%v, %d unjudged, want weak and 2", report.Verdict, report.Groups[0].Unjudged)
	}
}
