// Package memory has the table that divides a node's memory; docs/guides/sizing.md has the resulting bound. It
// enforces nothing: the core counts its own shares, and package budget those of clients.
package memory

import "cmp"

// DefaultBytes is the default of --memory-bytes.
const DefaultBytes = 64 << 20

// Shares has the limits of the places where a node keeps records, in bytes. Each is for the whole node.
// The shares are fixed, so that one kind of work cannot starve another.
type Shares struct {
	// Entries is for the raft entries since their group's last checkpoint.
	Entries int
	// Tails is for the newest frames of the logs.
	Tails int
	// Fetches is for the records that fetches are reading from the disk.
	Fetches int

	// Uncommitted is for the uncommitted entries of all groups that the node leads.
	Uncommitted int
	// Peers is for the entries that are queued or loaded for other nodes. Two large entries to each peer,
	// and one from it, come on top.
	Peers int

	// Produces is for requests with records, from before they are read until they are answered.
	Produces int
	// FirstProduces is for produces of more than twice the size that their connection has sent before. It is
	// separate, so that clients that never finish a request cannot block established producers.
	FirstProduces int
	// LargeProduces is for produces above budget.LargeBytes, because a few of them would fill another share.
	LargeProduces int
	// OtherRequests is for Kafka's requests without records, at their decoded size.
	OtherRequests int
	// ReadAhead is for what gRPC clients may send beyond the message that the node is reading.
	ReadAhead int
	// Answers, FirstAnswers and LargeAnswers are for unsent answers, divided like produces.
	Answers, FirstAnswers, LargeAnswers int
	// Sessions is for Kafka's fetch sessions.
	Sessions int

	// Garbage is for the records that wait for Go's collector.
	Garbage int

	// AdminRequests is like OtherRequests, for those that producers and consumers do not send. Together with the
	// next two, it adds up to --memory-bytes.
	AdminRequests int
	// Listings is for answers without records, while they are built and until they are sent. LargeListings is for
	// those that find no room there.
	Listings, LargeListings int

	// Recovery limits one read of the journal at startup. It borrows Fetches, which is unused then.
	Recovery int
	// Held limits the writes that wait for the coordinators of their transactions. They are unanswered, so
	// they already count as produces.
	Held int
}

// Divide returns the shares for a value of --memory-bytes. 0 stands for DefaultBytes.
func Divide(memoryBytes int) Shares {
	whole := cmp.Or(memoryBytes, DefaultBytes)
	half, quarter := whole/2, whole/4
	return Shares{
		Entries:       half,
		Tails:         quarter,
		Fetches:       quarter,
		Uncommitted:   half,
		Peers:         half,
		Produces:      half,
		FirstProduces: quarter,
		LargeProduces: half,
		OtherRequests: half,
		ReadAhead:     half,
		Answers:       half,
		FirstAnswers:  quarter,
		LargeAnswers:  whole,
		Sessions:      half,
		Garbage:       half,
		AdminRequests: quarter,
		Listings:      quarter,
		LargeListings: half,
		Recovery:      whole / 8,
		Held:          half,
	}
}
