package main

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/internal/backup"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
)

type backupFlags struct {
	connection
	options        backup.Options
	verify, asJSON bool
}

// backupSpareBytes is how much garbage a backup lets gather; see paceCollector.
const backupSpareBytes = 48 << 20

func newBackup() *cobra.Command {
	var f backupFlags
	cmd := &cobra.Command{
		Use:   "backup FOLDER",
		Short: "Back up a running cluster to a folder, or verify a backup",
		Long: `Copy a running cluster to a folder, from which 'reprise restore' can fill another cluster. The backup
has the committed records with their offsets, the topic configs, the groups' offsets, the users and
the ACLs. If the cluster requires authentication, you must be a super user.

A backup is a consistent snapshot: it has either all records and group offsets of a transaction, or
none of them. Sometimes that is impossible, for example because a partition is offline. The command
then saves what it can, also keeps the last complete run, and exits with 1.

Run the command again on the same folder to update the backup. Each such run copies only what is new.
If a run is interrupted, the previous backup stays usable, and the next run continues the work.`,
		Example: `  # Back up the whole cluster, or only two topics.
  reprise backup backups/prod
  reprise backup backups/orders --topic orders,payments

  # Check that a backup is intact.
  reprise backup backups/prod --verify`,
		Args: cli.Arguments(1, 1, "the folder of the backup"),
		RunE: func(cmd *cobra.Command, args []string) error { return f.run(cmd, args[0]) },
	}
	f.register(cmd)
	registerJSON(cmd, &f.asJSON)
	flags := cmd.Flags()
	flags.StringSliceVar(&f.options.Topics, "topic", nil, "comma-separated `names` of the topics to back up (default: all topics)")
	flags.BoolVar(&f.options.Quick, "quick", false, "check only the sizes of the files that earlier runs wrote, instead of reading them")
	flags.DurationVar(&f.options.TransactionWait, "transaction-wait", 5*time.Second, "how long to keep trying to take a snapshot that splits no transaction")
	flags.DurationVar(&f.options.KeepDeleted, "keep-deleted", 7*24*time.Hour, "how long the backup keeps deleted topics, and deleted records that retention does not explain; 0 drops them at once")
	flags.BoolVar(&f.verify, "verify", false, "check the backup in FOLDER instead of updating it; needs no cluster")
	return cmd
}

func (f *backupFlags) run(cmd *cobra.Command, argument string) error {
	folder, err := cli.Path(argument)
	switch {
	case err != nil:
		return cli.Usagef("%v", err)
	case folder == "":
		return cli.Usagef("the name of the folder is empty")
	case f.options.TransactionWait < 0:
		return cli.Usagef("--transaction-wait %v: it must not be negative", f.options.TransactionWait)
	case f.options.KeepDeleted < 0:
		return cli.Usagef("--keep-deleted %v: it must not be negative", f.options.KeepDeleted)
	case f.verify && (f.options.Quick || len(f.options.Topics) > 0):
		return cli.Usagef("--verify reads the whole backup; leave out --topic and --quick")
	case f.verify:
		return f.verifyFolder(cmd, folder)
	}
	ctx := cmd.Context()
	paceCollector(ctx, backupSpareBytes)
	f.options.Note = func(text string) { fmt.Fprintln(cmd.ErrOrStderr(), text) }
	return f.withClient(ctx, batch.None, func(cl *client.Client) error {
		result, err := backup.Run(ctx, cl, folder, f.options)
		if err != nil && ctx.Err() != nil {
			return errors.New("the backup was interrupted; run the same command again to continue")
		} else if err != nil {
			return err
		}
		return f.report(cmd, result, fmt.Sprintf("copied %d records (%d bytes); the backup in %q is %s", result.Records, result.Bytes, folder, completeness(result.Manifest)))
	})
}

func (f *backupFlags) verifyFolder(cmd *cobra.Command, folder string) error {
	b, err := backupdir.Open(folder)
	if err != nil {
		return err
	}
	defer b.Close()
	if err := b.Verify(cmd.Context(), b.AllTopics()); err != nil {
		return err
	}
	if b.Unfinished {
		fmt.Fprintln(cmd.ErrOrStderr(), "a later run did not finish; this is the last complete backup")
	}
	return f.report(cmd, backup.Result{Manifest: b.Manifest}, fmt.Sprintf("the backup in %q is %s and intact", folder, completeness(b.Manifest)))
}

// backupView sums up a backup. Scripts rely on its JSON form.
type backupView struct {
	Version       int                   `json:"version"`
	Cluster       string                `json:"cluster_id"`
	Time          time.Time             `json:"time"`
	Topics        []string              `json:"topics"`
	Partitions    int                   `json:"partitions"`
	Bytes         int64                 `json:"bytes"`
	Groups        int                   `json:"groups"`
	Users         int                   `json:"users"`
	ACLs          int                   `json:"acls"`
	CopiedRecords int64                 `json:"copied_records"`
	CopiedBytes   int64                 `json:"copied_bytes"`
	Run           int                   `json:"run"`
	Complete      bool                  `json:"complete"`
	Incomplete    []backupdir.Shortfall `json:"incomplete,omitempty"`
	Earlier       []earlierRunView      `json:"earlier,omitempty"`
}

// earlierRunView is what a folder keeps of an earlier run.
type earlierRunView struct {
	Run    int       `json:"run"`
	Time   time.Time `json:"time"`
	Topics []string  `json:"topics"`
}

func earlierRuns(m *backupdir.Manifest) (list []earlierRunView) {
	for _, e := range m.Earlier {
		v := earlierRunView{Run: e.Run, Time: e.Time}
		for _, t := range e.Topics {
			v.Topics = append(v.Topics, t.Name)
		}
		list = append(list, v)
	}
	return list
}

func completeness(m *backupdir.Manifest) string {
	if len(m.Incomplete) > 0 {
		return "incomplete"
	}
	return "complete"
}

// shortfallError names the first shortfalls of a backup or a restore. It is nil if there are none.
func shortfallError(what string, list []backupdir.Shortfall) error {
	const most = 10
	if len(list) == 0 {
		return nil
	}
	text := "the " + what + " is incomplete:"
	for _, s := range list[:min(len(list), most)] {
		text += "\n  " + s.Reason
	}
	if len(list) > most {
		text += fmt.Sprintf("\n  and %d more, which --json lists", len(list)-most)
	}
	return errors.New(text)
}

func (f *backupFlags) report(cmd *cobra.Command, r backup.Result, headline string) error {
	v := backupView{
		Version: r.Version(), Cluster: r.Cluster, Time: r.Time, Topics: []string{},
		Groups: len(r.Groups), Users: len(r.Users), ACLs: len(r.ACLs), CopiedRecords: r.Records, CopiedBytes: r.Bytes,
		Run: r.Run, Complete: len(r.Incomplete) == 0, Incomplete: r.Incomplete, Earlier: earlierRuns(r.Manifest),
	}
	for _, t := range r.Topics {
		v.Topics, v.Partitions = append(v.Topics, t.Name), v.Partitions+len(t.Partitions)
		for _, p := range t.Partitions {
			v.Bytes += p.Bytes()
		}
	}
	err := show(cmd.OutOrStdout(), f.asJSON, v, func(out io.Writer) error {
		fmt.Fprintln(out, headline)
		for _, e := range v.Earlier {
			fmt.Fprintf(out, "it keeps run %d of %s, with the topics %q\n", e.Run, e.Time.Format(time.RFC3339), e.Topics)
		}
		table := newTable(out, "TAKEN", "TOPICS", "PARTITIONS", "BYTES", "GROUPS", "USERS", "ACLS")
		table.row(v.Time.Format(time.RFC3339), len(v.Topics), v.Partitions, v.Bytes, v.Groups, v.Users, v.ACLs)
		return table.Flush()
	})
	return errors.Join(err, shortfallError("backup", r.Incomplete))
}
