// Package pipeline runs the workload of transactions: chained steps that read, process and write, and
// readers of what they commit. See plan.Pipeline.
package pipeline
