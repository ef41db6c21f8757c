// Package recovery makes a new cluster of the stopped survivors of one that has lost its majority.
// It never uses the network. docs/design/recovery.md gives the reasons.
//
//	Inspect   reads one data folder, and changes nothing
//	NewPlan   decides everything, from the surveys of all survivors alone
//	Apply     rewrites one data folder
//
// ReadHoldings is no step of a recovery. It tells which partitions only one data folder has.
//
// # Formats
//
// A survey file, and the file "recovery" of a data folder, are JSON:
//
//	{"Format": 2, "SHA256": "...", "Node": 2, "Surveys": [...]}
//
// A survey file has the one survey of Node. The file "recovery" belongs to Node, and has the surveys
// of all survivors. If the node's journal is damaged, its "Tails" has the entries that are kept of that.
// The checksum is that of the compact encoding without a checksum, so white space does not matter.
// Format changes whenever the same surveys would give another plan.
//
// This package is not a stable API.
package recovery
