package checker

import (
	"fmt"

	"github.com/reprise-mq/reprise/histories"
)

// checkFenced reports a write or commit that was acknowledged, although its transaction was known to be aborted before
// it began. A history records it as an abort when a successor takes the transactional id, or a transaction expires.
func (r *run) checkFenced(o *histories.Operation) {
	t := r.byTxn[o.Call.Txn]
	adds := o.Call.Op == histories.Produce || o.Call.Op == histories.Commit || o.Call.Op == histories.EndTxn && o.Call.Commit
	if t == nil || !adds || o.Outcome != histories.Ok || !t.isAborted() || t.endedAt() > o.Invoked {
		return
	}
	r.findings.add(Key{o.Call.Topic, o.Call.Partition}, Anomaly{
		Name: Unfenced, Offset: -1, Value: -1, Txn: t.id, Witness: witness(t.ended, o), Culprit: blame(o),
		Message: fmt.Sprintf("%s was acknowledged, though transaction %d was aborted before it began: %s",
			describe(o), t.id, describe(t.ended)),
	})
}
