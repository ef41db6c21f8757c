package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/recovery"
)

// askLostNodes refuses a plan that gives up a node that runs, because clients would then write to two
// clusters. It only warns in a dry run, and with --force, by which a copy of a folder is recovered.
func (f *recoverFlags) askLostNodes(cmd *cobra.Command, plan *recovery.Plan) error {
	credentials, err := f.lost.security.Credentials()
	if err != nil {
		return err
	}
	inquiry := newInquiry(credentials)
	defer inquiry.close()
	ctx, cancel := context.WithTimeout(cmd.Context(), time.Duration(core.ProbeTime))
	defer cancel()
	signs := make([]string, len(plan.Lost))
	var asking sync.WaitGroup
	for i, node := range plan.Lost {
		asking.Go(func() {
			r, e := inquiry.ask(ctx, node.Address, api.NewRequest(&api.DescribeNodeRequest{EvenIfRecovering: true}))
			if r.GetDescribeNode().GetClusterId() == plan.Former {
				signs[i] = fmt.Sprintf("node %d answers at %s", r.GetDescribeNode().GetNodeId(), node.Address)
			} else if e != nil && core.IsSignOfLife(e) {
				signs[i] = fmt.Sprintf("node %d may run, because %s refuses this command (%s)", node.ID, node.Address, reason(e))
			}
		})
	}
	asking.Wait()
	switch signs = slices.DeleteFunc(signs, func(s string) bool { return s == "" }); {
	case len(signs) == 0:
	case f.force || f.dryRun:
		fmt.Fprintf(f.prose(cmd), "- NOT LOST: %s.\n", firstOf(signs))
	default:
		return fmt.Errorf("nothing was changed: %s; repair the network, or stop such nodes and recover them as survivors; --force gives them up", firstOf(signs))
	}
	return cmd.Context().Err()
}
