package page

import (
	"encoding/json"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/story"
)

// data is what the scripts of the page read. A run has hundreds of thousands of events, so they are
// stored in columns of numbers. Each text and each record's name is stored once, in a table. The
// columns hold only its number in the table.
type data struct {
	Story    account   `json:"story"`
	Findings []finding `json:"findings"`
	// Plan is the plan file, with which the run can be repeated. It is "" if there is only a history.
	Plan string `json:"plan"`
	// Picture is an HTML page on which porcupine, the linearizability checker, shows the operations
	// on a partition, or "".
	Picture string `json:"picture"`
	// Texts and Records hold each distinct text and record name once. The fields below refer to
	// them by index. Index 0 is "" in both.
	Texts   []string `json:"texts"`
	Records []string `json:"records"`
	Events  events   `json:"events"`
	Parts   parts    `json:"parts"`
	States  states   `json:"states"`
	Faults  []fault  `json:"faults"`
	Omitted int      `json:"omitted"`
	// Plots and Window are for a history without a recording. Window says what the diagram leaves out.
	Plots  *plots `json:"plots"`
	Window string `json:"window"`

	Transactions []transaction `json:"transactions,omitempty"`
	// Kafka has the protocol of each client that speaks Kafka's, in words.
	Kafka map[string]string `json:"kafka,omitempty"`
	// Application is set if a user's program has failed.
	Application *story.Application `json:"application,omitempty"`
}

// transaction has the records that a transaction wrote, and the events of its steps.
type transaction struct {
	Records []int `json:"records"`
	Events  []int `json:"events"`
}

// The type events stores all events as parallel slices, with one element per event. After is the
// time since the previous event, in microseconds.
type events struct {
	After []int64 `json:"after"`
	Kind  []int   `json:"kind"`
	Host  []int   `json:"host"`
	Peer  []int   `json:"peer"`
	// Begun links an arrival to the sending of its message, and the end of an operation to its
	// beginning. The value is the distance back to that event, in events. Begun is 0 for
	// other events, and if the earlier event is unknown.
	Begun []int `json:"begun"`
	Text  []int `json:"text"`
	// Brief is a shorter text for a client's operation: the request at its start, the outcome at its end.
	Brief []int `json:"brief"`
	// Flags has the bits flagProduce and flagFailed.
	Flags []int `json:"flags"`
	// Parts is the number of per-partition details (recording.Part) of each event. The details
	// themselves are in data.Parts, in the order of the events.
	Parts []int `json:"parts"`
}

// The bits of events.Flags. The page's JavaScript knows them as Flag.
const (
	flagProduce = 1 << iota // the event belongs to a produce
	flagFailed              // an operation ends with an error
)

// The type parts stores the per-partition details of events (recording.Part) as parallel slices.
type parts struct {
	Partition []int   `json:"partition"`
	Text      []int   `json:"text"`
	First     []int64 `json:"first"`
	Last      []int64 `json:"last"`
	Offset    []int64 `json:"offset"`
	// Quiet is 1 for a raft heartbeat or its answer, and 0 for other parts.
	Quiet []int `json:"quiet"`
	// Runs and Records encode Part.Values as ranges of indexes into data.Records. Runs[i] is the
	// number of ranges of the ith Part. Records holds all ranges, as pairs of start and length.
	Runs    []int `json:"runs"`
	Records []int `json:"records"`
}

// The type states stores recording.State values as parallel slices, with one element per Changed
// event. A state is that of a replica or of a consumer group member (see changeMemberState).
type states struct {
	Partition []int   `json:"partition"`
	Role      []int   `json:"role"`
	Term      []int64 `json:"term"`
	Written   []int64 `json:"written"`
	Synced    []int64 `json:"synced"`
	Committed []int64 `json:"committed"`
	Applied   []int64 `json:"applied"`
	Offset    []int64 `json:"offset"`
}

// account is the summary of a run (a story.Story) as JSON for the page's JavaScript.
type account struct {
	Verdict     string    `json:"verdict"`
	Name        string    `json:"name"`
	Headline    string    `json:"headline"`
	Detail      string    `json:"detail"`
	Caveat      string    `json:"caveat,omitempty"`
	Legend      string    `json:"legend"`
	LookAt      string    `json:"lookAt"`
	Cause       string    `json:"cause,omitempty"`
	Fix         string    `json:"fix,omitempty"`
	Facts       []string  `json:"facts"`
	Code        []string  `json:"code,omitempty"`
	Lines       []line    `json:"lines"`
	FaultsTitle string    `json:"faultsTitle"`
	Faults      []line    `json:"faults"`
	LossLines   []string  `json:"lossLines"`
	Losses      []loss    `json:"losses"`
	Also        string    `json:"also"`
	Commands    []command `json:"commands"`
	Partition   string    `json:"partition"`
	Replicas    []string  `json:"replicas"`
	Offset      int64     `json:"offset"`
	Record      string    `json:"record"`

	Promises []story.Promise `json:"promises,omitempty"`
	Sections []story.Section `json:"sections,omitempty"`
}

type line struct {
	Text string `json:"text"`
	// Event is the position of the line's event in data.Events, or -1 if it has none.
	Event int  `json:"event"`
	Wrong bool `json:"wrong"`
}

// loss is a story.Loss, with its times in microseconds.
type loss struct {
	Text string `json:"text"`
	From int64  `json:"from"`
	To   int64  `json:"to"`
}

type command struct {
	For  string `json:"for"`
	Line string `json:"line"`
}

// finding is an anomaly that the checker found.
type finding struct {
	Name      string `json:"name"`
	Message   string `json:"message"`
	Partition string `json:"partition"`
	Offset    int64  `json:"offset"`
	Record    string `json:"record"`
	More      int    `json:"more"`
}

// fault is a period in which something was broken. Host is 0 if the fault hit no single host. To is
// -1 if the fault did not end. From and To are in microseconds.
type fault struct {
	Host int   `json:"host"`
	Text int   `json:"text"`
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

func newData(p Page) (d *data) {
	if p.Story == nil && p.Report != nil {
		p.Story = story.OfHistory(p.History, p.Report)
	} else if p.Story == nil {
		p.Story = &story.Story{Headline: "A history that was not judged.", Offset: histories.NoOffset, Record: histories.Unreadable}
	}
	if p.Recording == nil {
		d = historyData(p)
	} else {
		d = runData(p)
	}
	d.Plan, d.Application = encodePlan(p.Plan), p.Story.Application
	if d.Application == nil && (p.Recording != nil || p.Report != nil && p.Report.Counts.Operations <= mostPictured) {
		d.Picture = picture(p)
	}
	return d
}

// runData gives records and clients the names that they have in the text about the same run.
func runData(p Page) *data {
	r, name := p.Recording, recording.RecordName
	packer := newPacker(name)
	moved := packer.addEvents(r, newTold(p.History, name))
	d := &packer.data
	d.Faults, d.Story = packer.faults(p.History), newAccount(p.Story, moved, name)
	d.Findings, d.Omitted = newFindings(p.Report, name, r.Renamer(p.History)), r.Omitted
	if p.Plan != nil {
		d.Kafka = story.KafkaClients(p.Plan, r)
	}
	return d
}

func encodePlan(p *plan.Plan) string {
	if p == nil {
		return ""
	}
	text, err := json.MarshalIndent(p, "", "  ")
	if err != nil {
		return "" // the page is useful without the plan
	}
	return string(text)
}

// newAccount converts a run's summary to its JSON form. moved maps a Line.Event to the index
// of that event in data.Events.
func newAccount(s *story.Story, moved []int, name recording.Naming) account {
	a := account{
		Verdict: string(s.Verdict), Name: s.Name, Headline: s.Headline, Caveat: s.Caveat,
		Detail: s.Detail, Legend: s.Legend, LookAt: s.LookAt, Facts: s.Facts, Code: s.Code,
		Partition: s.Partition, Offset: int64(s.Offset), Record: recordName(s.Record, name), Replicas: s.Replicas,
		Lines: newLines(s.Lines, moved), FaultsTitle: s.FaultsTitle, Faults: newLines(s.Faults, moved), Also: s.Also,
		Cause: s.Cause, Fix: s.Fix, LossLines: story.LossLines(s.Losses), Promises: s.Promises, Sections: s.Sections,
	}
	if s.Application != nil {
		a.Lines = nil // they are among its steps
	}
	for _, l := range s.Losses {
		a.Losses = append(a.Losses, loss{l.String(), historyMicros(l.From), historyMicros(l.To)})
	}
	for _, c := range s.Commands {
		if c.Page {
			continue // this command would only write the page that the user already has
		}
		a.Commands = append(a.Commands, command{c.For, c.Line})
	}
	return a
}

func newLines(lines []story.Line, moved []int) (all []line) {
	for _, l := range lines {
		event := -1
		if l.Event >= 0 && l.Event < len(moved) {
			event = moved[l.Event]
		}
		all = append(all, line{Text: l.Text, Event: event, Wrong: l.Wrong})
	}
	return all
}

func newFindings(r *checker.Report, name recording.Naming, rename func(string) string) (all []finding) {
	if r == nil {
		return nil
	}
	for i := range r.Anomalies {
		a := &r.Anomalies[i]
		all = append(all, finding{
			Name: string(a.Name), Message: rename(a.Message), Partition: story.Place(a.Topic, a.Partition),
			Offset: int64(a.Offset), Record: recordName(a.Value, name), More: a.More,
		})
	}
	return all
}

// recordName returns the name of a record, or "" if there is no record.
func recordName(v histories.Value, name recording.Naming) string {
	if v == histories.Unreadable {
		return ""
	}
	return name(v)
}

func micros(t env.Time) int64 { return int64(t / env.Microsecond) }
