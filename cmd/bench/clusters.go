package main

import (
	"context"
	"errors"
	"os"

	"github.com/reprise-mq/reprise/cmd/bench/cluster"
)

// clusters owns the servers of a benchmark run and their data. A cluster stays up while the other
// clusters are measured, because a restart would undo its warm-up.
type clusters struct {
	folder  string
	running map[string]*cluster.Cluster // by column.clusterName
}

// of returns the cluster to benchmark for column c of the result table, or nil if it is not
// running.
func (cs *clusters) of(c column) *cluster.Cluster { return cs.running[c.clusterName()] }

func (cs *clusters) start(ctx context.Context, c column) error {
	folder, err := os.MkdirTemp(cs.folder, string(c.system))
	if err != nil {
		return err
	}
	setup := cluster.Setup{Folder: folder, Hardware: c.hardware}
	var started *cluster.Cluster
	switch {
	case c.isKafka():
		started, err = cluster.StartKafka(ctx, setup)
	case c.system == nats:
		started, err = cluster.StartNATS(ctx, c.binary, folder)
	case c.system == repriseFranz:
		started, err = cluster.StartRepriseAsKafka(ctx, c.binary, setup)
	default:
		started, err = cluster.StartReprise(ctx, c.binary, setup)
	}
	if err == nil {
		cs.running[c.clusterName()] = started
	}
	return err
}

// startAlone kills and deletes all running clusters, and starts a fresh one of the system that
// column c of the result table measures.
func (cs *clusters) startAlone(ctx context.Context, c column) error {
	if err := cs.removeAll(); err != nil {
		return err
	}
	return cs.start(ctx, c)
}

func (cs *clusters) close() error { return errors.Join(cs.removeAll(), os.RemoveAll(cs.folder)) }

func (cs *clusters) removeAll() (err error) {
	for name := range cs.running {
		err = errors.Join(err, cs.remove(name))
	}
	return err
}

// remove kills and deletes a cluster, if it runs.
func (cs *clusters) remove(name string) error {
	c := cs.running[name]
	if c == nil {
		return nil
	}
	delete(cs.running, name)
	return errors.Join(c.Close(), os.RemoveAll(c.Folder))
}
