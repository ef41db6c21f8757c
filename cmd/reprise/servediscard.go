package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/recovery"
	"github.com/reprise-mq/reprise/broker/server"
)

// holdingsTime limits how long a failed node reads its metadata before it exits.
const holdingsTime = 10 * time.Second

const howToSave = "'reprise recover --help' says how to save their records"

// nameHoldings completes an error that advises to give up a data folder with what only that folder has.
// It returns any other error as it is. The folder's node must have stopped.
func nameHoldings(ctx context.Context, folders server.Folders, err error) error {
	var discard *broker.DiscardError
	if !errors.As(err, &discard) {
		return err
	}
	if hasAnotherPast(err) {
		// The other replicas that the metadata lists may have other records.
		return fmt.Errorf("%w. DO NOT DELETE THE FOLDER YET: its partitions may have acknowledged records that no other node has; %s", discard.Cause, howToSave)
	}
	holdings, unread := readHoldings(ctx, folders)
	return fmt.Errorf("%w. %s", discard.Cause, describeHoldings(holdings, unread == nil))
}

// hasAnotherPast reports whether a node has stopped because it disagrees with other nodes about what has happened.
func hasAnotherPast(err error) bool {
	return errors.Is(err, broker.ErrOutOfDate) || errors.Is(err, broker.ErrDiverged) || errors.Is(err, broker.ErrLeftBehind)
}

func readHoldings(ctx context.Context, folders server.Folders) (recovery.Holdings, error) {
	folder, err := server.OpenStopped(folders)
	if err != nil {
		return recovery.Holdings{}, err
	}
	defer folder.Close()
	ctx, cancel := context.WithTimeout(ctx, holdingsTime)
	defer cancel()
	return folder.Holdings(ctx)
}

// describeHoldings says what would be lost with a folder, and how to save it. known is false if the
// folder's metadata could not be read.
func describeHoldings(h recovery.Holdings, known bool) string {
	const ask = "'reprise cluster recover --dry-run' lists the partitions of which the running nodes have no replica"
	switch {
	case !known:
		return fmt.Sprintf("DO NOT DELETE THE FOLDER YET: the node cannot tell whether it has the only replica of a partition; %s, and %s", ask, howToSave)
	case h.Alone && h.Unknown == 0:
		return "DO NOT DELETE THE FOLDER: by its metadata, this is the only node of its cluster, so no other has its topics and records; " +
			"if the node cannot start on it, 'reprise recover --force' makes a new cluster of what is intact"
	case len(h.Sole) > 0 && h.Unknown > 0:
		return fmt.Sprintf("DO NOT DELETE THE FOLDER: it has the only replica of %s, and logs that its metadata does not know; %s, and %s", firstOf(h.Sole), ask, howToSave)
	case len(h.Sole) > 0:
		return fmt.Sprintf("DO NOT DELETE THE FOLDER: it has the only replica of %s; %s", firstOf(h.Sole), howToSave)
	case h.Unknown > 0:
		return fmt.Sprintf("DO NOT DELETE THE FOLDER YET: it has logs that its metadata does not know, which may be the only replicas of their partitions; %s, and %s", ask, howToSave)
	}
	return "By the metadata in the folder, each of its partitions has a replica on another node; " +
		"delete the folder only when 'reprise cluster status' shows that they all have a leader"
}
