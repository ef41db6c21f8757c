package proptest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/internal/gotest"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/page"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/planfile"
	"github.com/reprise-mq/reprise/sim/saved"
	"github.com/reprise-mq/reprise/sim/story"
)

// print adds the report on a failing plan to the test's output.
func (c *check) print(p *plan.Plan) {
	fmt.Fprintf(c.t.Output(), "\n%s\n", strings.TrimSpace(c.report(p)))
}

// report runs a failing plan again with a recording, saves the run and its page, and returns its story.
func (c *check) report(p *plan.Plan) string {
	run, err := c.try(p, sim.Options{Record: true})
	switch {
	case err == nil:
		return "The same run did not fail again, so the property depends on something other than the run."
	case run.Violation != nil && run.Violation.Name == sim.InvalidPlan:
		return "The generator has drawn an invalid plan, so nothing ran."
	case run.Verdict != checker.Fail:
		run.fail(err)
	}

	var text strings.Builder
	if crash, ok := errors.AsType[*panicked](err); ok {
		fmt.Fprintf(&text, "%v\n%s\n", crash, crash.stack)
	}
	told := story.Tell(p, run.Result)
	if len(told.Faults) > 0 {
		told.FaultsTitle = "Faults that are left after shrinking:"
	}
	if err := c.save(run, told); err != nil {
		fmt.Fprintf(&text, "The run could not be saved: %v\n", err)
	}
	_ = told.Write(&text) // a Builder never fails
	return text.String()
}

// fail gives the run the verdict that its property has found, in the form that stories and saved runs have.
func (r *Run) fail(why error) {
	r.Verdict = checker.Fail
	r.Reasons = nil
	r.Violation = &oracle.Violation{Name: sim.PropertyBroken, Message: why.Error(), At: env.Time(r.VirtualMillis) * env.Millisecond}

	var blamed *blame
	if !errors.As(why, &blamed) || blamed.operation.Call == nil {
		return
	}
	o := blamed.operation
	r.Violation.About = &oracle.Subject{Events: []histories.Index{o.Invoked}}
	if o.Completed != histories.Never {
		r.Violation.About.Events = append(r.Violation.About.Events, o.Completed)
		r.Violation.At = r.Recording.Ready + env.Time(o.CompletedAt)
	}
	if o.Call.Topic != "" {
		r.Concerned = &sim.Concerned{Key: checker.Key{Topic: o.Call.Topic, Partition: o.Call.Partition}, Record: firstRecord(o)}
	}
}

// firstRecord returns the first record that an operation wrote or read. Fields that are unknown are negative.
func firstRecord(o histories.Operation) histories.Record {
	record := histories.Record{Offset: histories.NoOffset, Value: histories.Unreadable}
	switch {
	case len(o.Call.Values) > 0:
		record.Value = o.Call.Values[0]
		if o.Answer != nil {
			record.Offset = o.Answer.Offset
		}
	case o.Answer != nil && len(o.Answer.Records) > 0:
		record = o.Answer.Records[0]
	}
	return record
}

// save writes the run and its page, and adds the commands for them to the story.
func (c *check) save(run *Run, told *story.Story) error {
	stem, err := gotest.Stem(c.out, c.t.Name())
	if err != nil {
		return err
	}
	runFile := stem + saved.Suffix
	if err := writeFile(runFile, func(w io.Writer) error { return saved.Write(w, run.Plan, run.Result) }); err != nil {
		return err
	}
	told.Commands = []story.Command{
		{For: "again, bit for bit", Line: gotest.Command([]string{"go", "test"}, c.t, "-proptest.replay="+runFile)},
		{For: "all that happened", Line: gotest.ShellLine("reprise-sim", "inspect", "--all", runFile)},
	}

	pageFile := stem + ".html"
	content := page.Page{Story: told, Plan: run.Plan, Recording: run.Recording, History: run.History, Report: &run.Report}
	if err := writeFile(pageFile, func(w io.Writer) error { return page.Write(w, content) }); err != nil {
		return err
	}
	told.Commands = append(told.Commands, story.Command{For: "the page of the run", Line: pageFile, Page: true})
	return nil
}

func writeFile(name string, write func(io.Writer) error) error {
	var content bytes.Buffer
	if err := write(&content); err != nil {
		return err
	}
	return os.WriteFile(name, content.Bytes(), 0o666)
}

// readPlan returns the plan of a saved run, or the plan in a file of YAML or JSON.
func readPlan(name string) (*plan.Plan, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()

	if strings.HasSuffix(name, saved.Suffix) {
		p, _, err := saved.Read(f)
		return p, err
	}
	file, err := planfile.Read(f)
	if err != nil {
		return nil, err
	}
	return file.Plan(file.Seed), nil
}
