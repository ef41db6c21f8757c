package main

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
	"github.com/reprise-mq/reprise/cmd/internal/restore"
)

type restoreFlags struct {
	connection
	options   restore.Options
	asJSON    bool
	runNumber int
}

// restoreProgressEvery is the time between two lines of progress.
const restoreProgressEvery = 5 * time.Second

func newRestore() *cobra.Command {
	var f restoreFlags
	cmd := &cobra.Command{
		Use:   "restore FOLDER",
		Short: "Restore a backup into a running cluster",
		Long: `Restore a folder that 'reprise backup' wrote into a running cluster, which may have any number of
nodes. This restores the topics, the records at their original offsets, the groups' offsets, the users
and the ACLs. Users that already exist keep their passwords. If the cluster requires authentication,
you must be a super user. Start your applications only after the restore has finished.

The command changes nothing if the backup is damaged, or if one of its topics already has other
records in the cluster. If you name such a topic with --topic, only its empty partitions are filled.

If a restore is interrupted, run the same command again to continue. If the backup or the result is
incomplete, the command says why and exits with 1.`,
		Example: `  reprise restore backups/prod

  # Restore one topic with a single replica, or under another name beside the original.
  reprise restore backups/prod --topic orders --replicas 1
  reprise restore backups/prod --topic orders --as old-orders`,
		Args: cli.Arguments(1, 1, "the folder of the backup"),
		RunE: func(cmd *cobra.Command, args []string) error { return f.run(cmd, args[0]) },
	}
	f.register(cmd)
	registerJSON(cmd, &f.asJSON)
	cmd.Flags().StringSliceVar(&f.options.Topics, "topic", nil, "comma-separated `names` of the only topics to restore; users and ACLs are then left out")
	cmd.Flags().Int32Var(&f.options.Replicas, "replicas", 0, "`number` of replicas of each partition; 0 means as many as in the backup, if there are enough nodes")
	cmd.Flags().StringVar(&f.options.As, "as", "", "restore the topic under this `name`; needs --topic with exactly one topic")
	cmd.Flags().IntVar(&f.runNumber, "run", 0, "restore the earlier run with this `number`; 'reprise backup FOLDER --verify' lists the runs")
	return cmd
}

func (f *restoreFlags) run(cmd *cobra.Command, argument string) error {
	folder, err := cli.Path(argument)
	switch {
	case err != nil:
		return cli.Usagef("%v", err)
	case folder == "":
		return cli.Usagef("the name of the folder is empty")
	case f.options.Replicas < 0 || f.options.Replicas > meta.MaxReplicas:
		return cli.Usagef("--replicas %d: a partition has 1 to %d", f.options.Replicas, meta.MaxReplicas)
	case cmd.Flags().Changed("as") && (f.options.As == "" || len(f.options.Topics) != 1):
		return cli.Usagef("--as needs a name, and exactly one --topic")
	case cmd.Flags().Changed("run"):
		f.options.Run = &f.runNumber
	}
	b, err := backupdir.Open(folder)
	if err != nil {
		return err
	}
	defer b.Close()
	ctx, messages := cmd.Context(), cmd.ErrOrStderr()
	f.options.Note = func(text string) { fmt.Fprintln(messages, text) }
	f.options.Progress = restoreProgress(messages)
	if b.Unfinished {
		f.options.Note("a later run of the backup did not finish; this is the last complete one")
	}
	paceCollector(ctx, backupSpareBytes)
	return f.withClient(ctx, batch.None, func(cl *client.Client) error {
		sum, err := restore.Run(ctx, cl, b, f.options)
		if err != nil && ctx.Err() != nil {
			return errors.New("the restore was interrupted; run the same command again to continue")
		} else if err != nil {
			return err
		}
		view := restoreView{sum, len(sum.Incomplete) == 0}
		err = show(cmd.OutOrStdout(), f.asJSON, view, func(out io.Writer) error {
			outcome := "restored"
			if !view.Complete {
				outcome = "restored in part"
			}
			fmt.Fprintf(out, "wrote %d records (%d bytes); the backup of %s is %s\n", sum.Records, sum.Bytes, sum.Time.Format(time.RFC3339), outcome)
			table := newTable(out, "TOPICS", "PARTITIONS", "GROUPS SET", "USERS ADDED", "ACLS ADDED")
			table.row(sum.Topics, sum.Partitions, sum.Groups, sum.Users, sum.ACLs)
			return table.Flush()
		})
		return errors.Join(err, shortfallError("restore", sum.Incomplete))
	})
}

// restoreView sums up a restore. Scripts rely on its JSON form.
type restoreView struct {
	restore.Summary
	Complete bool `json:"complete"`
}

func restoreProgress(out io.Writer) func(restore.Summary) {
	last := time.Now()
	return func(sum restore.Summary) {
		if time.Since(last) >= restoreProgressEvery {
			last = time.Now()
			fmt.Fprintf(out, "wrote %d records (%d bytes); %d of %d partitions are complete\n", sum.Records, sum.Bytes, sum.Finished, sum.Partitions)
		}
	}
}
