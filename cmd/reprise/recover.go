package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-mq/reprise/broker/recovery"
	"github.com/reprise-mq/reprise/broker/server"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/histories/textfile"
)

// noJournalFolder is the --journal of a survivor whose journal is in its data folder.
const noJournalFolder = "none"

type recoverFlags struct {
	data, journals, surveys            []string
	writeSurvey                        string
	yes, dryRun, verify, force, asJSON bool
	// lost has the credentials with which the lost nodes are asked.
	lost connection
}

func newRecover() *cobra.Command {
	var f recoverFlags
	cmd := &cobra.Command{
		Use:   "recover --data DIR [--data DIR]...",
		Short: "Rebuild a cluster that has lost most nodes for good; can lose records",
		Long: `Build a new cluster from the data folders of the surviving nodes, when a majority of the nodes is lost
for good. RECORDS THAT ONLY THE LOST NODES HAD ARE LOST, even if they were acknowledged. So if those
nodes can come back with their disks, start them instead. If the cluster still runs, and only some
partitions have lost their majority, use 'reprise cluster recover'.

Stop all surviving nodes first. The command prints what it would keep and what may be lost, and
changes nothing until you confirm. It refuses to give up a node that still answers. If the command is
interrupted, run it again. Afterwards, start the survivors with 'reprise serve'.

If the survivors are on several machines, they must all be recovered by the same plan. On each machine,
write a survey, which is a file that describes the data folder. Copy all surveys to every machine.
Then recover each folder with the same list of surveys.

If a node keeps its journal outside its data folder, give the same --journal as to 'reprise serve'. If
the journal's disk is lost, give an empty folder for a new journal, and --force. To work on a copy of
such a node, copy both folders.

This command also saves records from the folder of a node that cannot return to its running cluster,
for example because its journal is damaged. You need that only for partitions that had no other
replica, which 'reprise cluster recover --dry-run' lists as losing EVERYTHING. The last example makes
a temporary cluster of a copy of the folder, and restores a backup of it into the running cluster.
Stop the topic's clients first: a restore fills only partitions that are still empty.`,
		Example: `  # With one survivor: look at the plan, then recover.
  reprise recover --data n1 --dry-run
  reprise recover --data n1

  # With survivors on two machines: do this on each, and exchange the surveys between the two steps.
  reprise recover --data n1 --write-survey n1.survey
  reprise recover --data n1 --surveys n1.survey,n2.survey

  # Save the partitions of the topic logs that only the folder n3 has.
  cp -a n3 rescue
  reprise recover --data rescue --force
  reprise serve --data rescue --listen 127.0.0.1:9099 &
  reprise backup saved --topic logs --bootstrap 127.0.0.1:9099
  reprise cluster recover --topic logs --allow-empty
  reprise restore saved --topic logs
  kill $!`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	flags := cmd.Flags()
	flags.StringArrayVar(&f.data, "data", nil, "data folder `DIR` of a stopped surviving node; repeat the flag for each survivor on this machine")
	flags.StringArrayVar(&f.journals, "journal", nil, "journal folder `DIR` of a survivor that ran with --journal; give one for each --data, in the same order, and the word none for a survivor without one")
	flags.BoolVar(&f.yes, "yes", false, "accept the plan and its losses without asking; required without a terminal")
	flags.BoolVar(&f.dryRun, "dry-run", false, "print the plan, and change nothing")
	flags.BoolVar(&f.verify, "verify", true, "read every segment file to find damage; --verify=false reads only the end of each log")
	flags.BoolVar(&f.force, "force", false, "recover even if the survivors have a majority in every partition, a lost node still answers, or a folder's journal (its write-ahead log) or identity file is damaged")
	flags.StringVar(&f.writeSurvey, "write-survey", "", "write a survey of the data folder to this new `file`, or with - to standard output, and recover nothing; keep the file private, because it has the users' credentials")
	flags.StringSliceVar(&f.surveys, "surveys", nil, "comma-separated survey `files` of all survivors, including the survivors in --data")
	registerJSON(cmd, &f.asJSON)
	f.lost.flags = pflag.NewFlagSet("connection", pflag.ContinueOnError)
	f.lost.security.Register(f.lost.flags)
	cli.AddFlags(cmd, "Connection (only to check whether the lost nodes still answer)", f.lost.flags)
	return cmd
}

func (f *recoverFlags) check() (err error) {
	switch {
	case len(f.data) == 0 || slices.Contains(f.data, ""):
		return cli.Usagef("recover needs --data: the data folder of a stopped survivor")
	case len(f.journals) > 0 && len(f.journals) != len(f.data):
		return cli.Usagef("--data and --journal do not pair up; give one --journal for each --data, in the same order, and %s for a survivor without one", noJournalFolder)
	case f.writeSurvey != "" && (len(f.data) > 1 || len(f.surveys) > 0 || f.yes || f.dryRun || f.force || f.asJSON):
		return cli.Usagef("--write-survey describes one folder; give one --data, and no other flag but --journal and --verify")
	case f.verify && len(f.surveys) > 0:
		return cli.Usagef("--verify has no effect with --surveys, because the plan comes from them; it is --write-survey that verifies")
	}
	for _, paths := range [][]string{f.data, f.journals, f.surveys} {
		for i := range paths {
			if paths[i], err = cli.Path(paths[i]); err != nil {
				return cli.Usagef("%v", err)
			}
		}
	}
	return nil
}

func (f *recoverFlags) run(cmd *cobra.Command) error {
	if len(f.surveys) > 0 && !cmd.Flags().Changed("verify") {
		f.verify = false // --write-survey has verified
	}
	if err := f.check(); err != nil {
		return err
	}
	var exchanged []*recovery.Survey
	for _, path := range f.surveys {
		survey, err := cli.Await(cmd.Context(), func() (*recovery.Survey, error) { return readSurvey(path) })
		if err != nil {
			return fmt.Errorf("read survey %q: %w", path, err)
		}
		exchanged = append(exchanged, survey)
	}
	var nodes []*server.Stopped
	var folders []*recovery.Folder
	for i, path := range f.data {
		paths := server.Folders{Data: path}
		if len(f.journals) > 0 && f.journals[i] != noJournalFolder {
			paths.Journal = f.journals[i]
		}
		node, err := server.OpenStopped(paths)
		if err != nil {
			return err
		}
		defer node.Close()
		if f.verify {
			fmt.Fprintf(cmd.ErrOrStderr(), "reading every segment in %q\n", path)
		}
		folder, err := node.Inspect(cmd.Context(), f.verify)
		if err != nil {
			return err
		}
		nodes, folders = append(nodes, node), append(folders, folder)
	}
	if f.writeSurvey != "" {
		return writeSurvey(cmd.OutOrStdout(), f.writeSurvey, folders[0].Survey)
	}
	plan, err := recovery.NewPlan(folders, exchanged)
	if err != nil {
		return err
	}
	proceed, err := f.review(cmd, plan, folders)
	if proceed {
		err = f.apply(cmd, plan, nodes)
	}
	if err != nil || !f.asJSON {
		return err
	}
	return json.NewEncoder(cmd.OutOrStdout()).Encode(newRecoveryView(plan, proceed || allAtStage(folders, recovery.Finished)))
}

// prose is where the text for the operator goes.
func (f *recoverFlags) prose(cmd *cobra.Command) io.Writer {
	if f.asJSON {
		return cmd.ErrOrStderr()
	}
	return cmd.OutOrStdout()
}

func allAtStage(folders []*recovery.Folder, stage recovery.Stage) bool {
	return !slices.ContainsFunc(folders, func(f *recovery.Folder) bool { return f.Stage != stage })
}

// review shows a plan, and reports whether to carry it out.
func (f *recoverFlags) review(cmd *cobra.Command, plan *recovery.Plan, folders []*recovery.Folder) (bool, error) {
	out := f.prose(cmd)
	switch {
	case allAtStage(folders, recovery.Finished):
		fmt.Fprintf(out, "Already recovered, as cluster %s. Nothing was changed.\n%s", plan.Cluster, afterRecovery)
		return false, nil
	case !allAtStage(folders, recovery.Untouched):
		fmt.Fprint(out, "This recovery was interrupted, and goes on with the same plan.\n\n")
	case plan.Needless && !f.force && slices.ContainsFunc(folders, losesJournal):
		return false, errors.New("nothing was changed: a journal is damaged or missing, but the other survivors have a majority everywhere; start them, and replace the node that does not start")
	case plan.Needless && !f.force && slices.ContainsFunc(folders, losesIdentity):
		return false, errLostIdentity
	case plan.Needless && !f.force:
		fmt.Fprintf(out, "No recovery is needed: the survivors have a majority in the metadata and in every partition of cluster %s.\n"+
			"Start them with 'reprise serve'. Nothing was changed; --force recovers them anyway.\n", plan.Former)
		return false, nil
	}
	if err := plan.Describe(out); err != nil {
		return false, err
	}
	if !f.verify && len(f.surveys) == 0 && allAtStage(folders, recovery.Untouched) {
		fmt.Fprint(out, "- Only the end of each log was read. --verify also finds damage in older segments.\n")
	}
	if allAtStage(folders, recovery.Untouched) {
		if err := f.askLostNodes(cmd, plan); err != nil {
			return false, err
		}
	}
	switch {
	case f.dryRun:
		fmt.Fprint(out, "\nDry run: nothing was changed.\n")
		return false, nil
	case !f.force && slices.ContainsFunc(folders, losesJournal):
		return false, errors.New("nothing was changed: a journal is damaged or missing; check that the folder is complete and its disks are mounted, or recover what is intact with --force")
	case !f.force && slices.ContainsFunc(folders, losesIdentity):
		return false, errLostIdentity
	case f.yes:
		return true, nil
	case !cli.IsTerminal(cmd.InOrStdin()):
		return false, errors.New("nothing was changed: there is no terminal to ask for confirmation; confirm with --yes")
	}
	fmt.Fprint(cmd.ErrOrStderr(), "\nType yes to recover: ")
	answer, _ := cli.Await(cmd.Context(), func() (string, error) { return bufio.NewReader(cmd.InOrStdin()).ReadString('\n') })
	if !strings.EqualFold(strings.TrimSpace(answer), "yes") {
		return false, errors.New("not confirmed: nothing was changed")
	}
	return true, nil
}

func losesJournal(f *recovery.Folder) bool {
	return f.Stage == recovery.Untouched && f.Survey.LostJournal()
}

func losesIdentity(f *recovery.Folder) bool { return f.LostIdentity }

var errLostIdentity = errors.New("nothing was changed: the file identity is damaged or missing; " +
	"if the other nodes have a majority, replace that node, but first save the partitions that only it has, as 'reprise recover --help' shows; " +
	"otherwise recover with --force")

const afterRecovery = "Start each survivor with 'reprise serve'. Then add new nodes on empty folders, with --join naming only survivors.\n"

func (f *recoverFlags) apply(cmd *cobra.Command, plan *recovery.Plan, nodes []*server.Stopped) error {
	for _, node := range nodes {
		if err := node.Apply(cmd.Context(), plan); err != nil {
			return fmt.Errorf("%w; run the same command again to finish the recovery", err)
		}
	}
	out := f.prose(cmd)
	fmt.Fprintf(out, "\nRecovered as cluster %s.\n", plan.Cluster)
	if len(nodes) < len(plan.Survivors) {
		fmt.Fprint(out, "Start no node until every other survivor is recovered, and has printed the same id.\n")
	}
	_, err := fmt.Fprint(out, afterRecovery)
	return err
}

func readSurvey(path string) (*recovery.Survey, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	text := bufio.NewReader(textfile.NewReader(textfile.Unpack(file)))
	if first, err := text.Peek(1); err == nil && !strings.Contains("{ \t\r\n", string(first)) {
		return nil, recovery.ErrSurvey // without reading all of a large file
	}
	data, err := io.ReadAll(io.LimitReader(text, recovery.MaxSurveyBytes))
	if err != nil {
		return nil, err
	}
	return recovery.DecodeSurvey(data)
}

// writeSurvey replaces no file, because other survivors may have been recovered with it.
func writeSurvey(out io.Writer, path string, survey *recovery.Survey) error {
	if path == "-" { // no file can be copied out of a container without tar
		_, err := out.Write(survey.Encode())
		return err
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return fmt.Errorf("write the survey to a new file: %w", err)
	}
	_, err = file.Write(survey.Encode())
	if err = errors.Join(err, file.Sync(), file.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	_, err = fmt.Fprintf(out, "Wrote the survey of node %d to %q. Keep the node stopped, and give every survivor all surveys with --surveys.\n", survey.Node.ID, path)
	return err
}
