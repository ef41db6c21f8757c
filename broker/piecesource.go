package broker

import (
	"errors"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/flow"
	"github.com/reprise-mq/reprise/broker/segment"
)

// copySegment sends a piece of a segment to a node that copies or repairs its log. The piece is loaded in
// its turn at the link. At most a window of pieces waits there, because a longer wait may outlast the call.
func (h *handlers) copySegment(c caller, q *api.CopySegmentRequest) {
	if q.GetPosition() < 0 || q.GetLength() <= 0 {
		h.refuse(c, api.Errorf(api.Code_INVALID_REQUEST, "%d bytes at %d are no range of a segment", q.GetLength(), q.GetPosition()))
		return
	}
	g := h.sourceOf(c, q)
	if g == nil {
		return
	}
	out, length := g.host.outbox.asker(c.endpoint), min(int(q.GetLength()), segment.MaxCopyBytes)
	crowded := out != nil && out.pieceBytes >= out.link.Size() && h.meta.state.Level() >= api.SettingsLevel
	switch {
	case crowded || !g.host.pieces.asSource.take(q):
		g.replica.NoteCopying(h.isCaller(c, g))
		h.reply(c, api.NewResponse(&api.CopySegmentResponse{Throttled: true}))
	case out == nil:
		h.sendPiece(c, q, 0, func(int) {})
	default:
		deadline := h.clock.source.Now() + callPatience
		out.pieceBytes += length
		out.link.Await(flow.Copy, g.id == api.MetaGroup, func(share int, done func(int)) {
			if out.pieceBytes -= length; h.clock.source.Now() >= deadline {
				h.refuse(c, api.Errorf(api.Code_OVERLOADED, "the link from node %d had no room in time; retry after a pause", h.identity.Node))
				done(0)
				return
			}
			h.sendPiece(c, q, share, func(sent int) { out.link.Add(sent); done(sent) })
		})
	}
}

// sourceOf returns the group whose log a request asks for. If there is no such log, it refuses the request.
func (h *handlers) sourceOf(c caller, q *api.CopySegmentRequest) *group {
	g := h.local.groups[api.GroupID(q.GetGroup())]
	if g == nil || g.replica == nil || g.replica.Store() == nil {
		h.refuse(c, api.Errorf(api.Code_NOT_READY, "node %d has no log of %s, or not yet", h.identity.Node, h.directory.groupName(api.GroupID(q.GetGroup()))))
		return nil
	}
	return g
}

func (h *handlers) isCaller(c caller, g *group) func(api.ReplicaID) bool {
	return func(r api.ReplicaID) bool { return h.directory.isAt(g.id, r, c.endpoint) }
}

// sendPiece loads a piece and answers. Then it calls done with the bytes that it has sent.
func (h *handlers) sendPiece(c caller, q *api.CopySegmentRequest, nextLength int, done func(sent int)) {
	g := h.sourceOf(c, q)
	if g == nil {
		done(0)
		return
	}
	// A node stops if its peers say that a segment of meta is gone. One that is only behind must not say so.
	if g.id == api.MetaGroup && api.Index(q.GetSegment()) > g.replica.Store().ActiveIndex() {
		h.refuse(c, api.Errorf(api.Code_NOT_READY, "node %d does not have segment %d of meta yet", h.identity.Node, q.GetSegment()))
		done(0)
		return
	}
	g.replica.ReadSegment(api.Index(q.GetSegment()), q.GetPosition(), int(q.GetLength()), h.isCaller(c, g), func(data []byte, err error) {
		defer done(len(data))
		if err != nil {
			// ErrGone means that retention has deleted the segment. Any other error comes from this
			// node's disk.
			code := api.Code_LOG_DAMAGED
			if errors.Is(err, segment.ErrGone) {
				code = api.Code_SEGMENT_GONE
			}
			h.refuse(c, api.Errorf(code, "segment %d of %s: %v", q.GetSegment(), h.directory.groupName(g.id), err))
			return
		}
		h.reply(c, api.NewResponse(&api.CopySegmentResponse{Data: data, NextLength: int32(min(nextLength, segment.MaxCopyBytes))}))
	})
}
