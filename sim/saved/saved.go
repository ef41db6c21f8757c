// Package saved stores a run in a file: the plan, the verdict, what the clients saw, and the
// recording of all events. The run can then be looked at with any later build. The plan alone would
// not do, because it gives a different run once the broker has changed.
//
// The file is compressed by gzip. It begins with one JSON object, which has everything except the
// clients' history. The history follows as JSON Lines, in the format of package histories.
//
// This package is not a stable API.
package saved

import (
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/histories/textfile"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// Suffix is the file name extension of a saved run.
const Suffix = ".run.gz"

// Format is the number of the format that Write writes and Read reads.
const Format = 1

// ErrRun: the file has no saved run. The wrapping error says what is wrong.
var ErrRun = errors.New("not a saved run")

// run is the JSON object at the beginning of the file.
type run struct {
	Format    int                  `json:"format"`
	Plan      json.RawMessage      `json:"plan"`
	Result    *sim.Result          `json:"result"`
	Log       []testbed.Event      `json:"log"`
	Recording *recording.Recording `json:"recording"`
	// Fields is false in the runs of earlier releases, whose findings and events have only texts.
	Fields bool `json:"fields"`
}

// Write saves a plan and its result, which must come from a run with sim.Options.Record set.
func Write(to io.Writer, p *plan.Plan, r *sim.Result) error {
	packed := gzip.NewWriter(to)
	head := run{Format: Format, Plan: plan.Encode(p), Result: r, Log: r.Events, Recording: r.Recording, Fields: true}
	if err := json.NewEncoder(packed).Encode(head); err != nil {
		return err
	}
	if err := r.History.Write(packed); err != nil {
		return err
	}
	return packed.Close()
}

// Read reads a run that Write has written.
func Read(from io.Reader) (*plan.Plan, *sim.Result, error) {
	p, r, err := read(textfile.Unpack(from))
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", ErrRun, err)
	}
	return p, r, nil
}

func read(text io.Reader) (*plan.Plan, *sim.Result, error) {
	var head run
	decoder := json.NewDecoder(text)
	if err := decoder.Decode(&head); err != nil {
		return nil, nil, err
	}
	switch {
	case head.Format != Format:
		return nil, nil, fmt.Errorf("format %d; this program reads format %d", head.Format, Format)
	case head.Result == nil || head.Recording == nil:
		return nil, nil, errors.New("it has no result or no recording")
	}
	p, err := plan.Decode(head.Plan)
	if err != nil {
		return nil, nil, err
	}
	r := head.Result
	r.Events, r.Recording = head.Log, head.Recording
	if r.History, err = histories.Read(io.MultiReader(decoder.Buffered(), text)); err != nil {
		return nil, nil, err
	}
	if !head.Fields {
		addFields(r)
	}
	return p, r, check(r)
}

// check returns an error if the parts of a run do not fit together.
func check(r *sim.Result) error {
	events := histories.Index(len(r.History.Events))
	for i := range r.Recording.Events {
		e := &r.Recording.Events[i]
		switch e.Kind {
		case recording.Changed:
			if e.State == nil {
				return fmt.Errorf("event %d has no state", i)
			}
		case recording.Asked, recording.Told, recording.Owned:
			if e.Index < 0 || e.Index >= events || (e.Kind == recording.Owned) != (r.History.Events[e.Index].Note != nil) {
				return fmt.Errorf("event %d does not fit event %d of the history", i, e.Index)
			}
		}
	}
	for _, a := range r.Report.Anomalies {
		if slices.ContainsFunc(slices.Concat(a.Witness, a.Notes), func(w histories.Index) bool { return w < 0 || w >= events }) {
			return fmt.Errorf("the proof of %s is not in the history", a.Name)
		}
	}
	return nil
}
