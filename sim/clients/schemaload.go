package clients

import (
	"cmp"
	"fmt"

	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/broker/registry"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/plan"
)

// schemaLoad draws the requests of all keepers, and translates them for the registry.
type schemaLoad struct {
	subjects int64
	// drawn counts the new schemas that were drawn.
	drawn int64
	// highestID and highestVersion are the highest that any answer has had.
	highestID, highestVersion int64
	// numbers has the number of each schema's text.
	numbers map[string]int64
}

func newSchemaLoad(p *plan.Plan) *schemaLoad {
	return &schemaLoad{subjects: int64(max(p.Registry.Subjects, 1)), numbers: make(map[string]int64)}
}

// schemasPerPair is the range of numbers for the schemas of two subjects.
const schemasPerPair = 1_000_000

func subjectName(number int64) string { return fmt.Sprint("s", number+1) }

func (l *schemaLoad) draw(s *prng.Stream) histories.RegistryCall {
	subject := s.Below(l.subjects)
	c := histories.RegistryCall{Subject: subjectName(subject)}
	switch n := s.Below(20); {
	case n < 4:
		l.drawn++
		c = withSchema(c, subject, l.drawn)
	case n < 6:
		c = withSchema(c, subject, max(1, l.drawn-s.Below(3*l.subjects)))
	case n < 8:
		c = withSchema(c, subject, max(1, l.drawn-s.Below(3*l.subjects)))
		c.Request = histories.LookUpSchema
	case n < 11:
		c = l.drawConsumer(s)
		c.MayBeStale = false
	case n < 13:
		c.Request = histories.ListVersions
	case n < 15:
		c.Request = histories.DeleteVersion
		c.Version = 1 + s.Below(oneOf(s, 3, l.highestVersion+1))
		c.Permanent = s.Chance(1, 2)
	case n < 18:
		c.Request = histories.DeleteSubject
		c.Permanent = s.Chance(2, 3)
	case n < 19:
		c.Request = histories.SetLevel
		c.Level = oneOf(s, "NONE", "NONE", "BACKWARD", "FULL")
	default:
		c.Request = histories.GetLevel
	}
	return c
}

// drawConsumer draws a read by id, often of one of the latest.
func (l *schemaLoad) drawConsumer(s *prng.Stream) histories.RegistryCall {
	id := max(1, l.highestID+1-s.Below(oneOf(s, 3, l.highestID+1)))
	return histories.RegistryCall{Request: histories.GetSchema, ID: id, MayBeStale: true}
}

func oneOf[T any](s *prng.Stream, items ...T) T { return items[s.Below(int64(len(items)))] }

// withSchema gives a call the nth schema of a subject. Every fifth is incompatible with the others.
func withSchema(c histories.RegistryCall, subject, nth int64) histories.RegistryCall {
	c.Schema = subject/2*schemasPerPair + nth
	c.Family = 1
	if nth%5 == 0 {
		c.Family = 2
	}
	return c
}

// last returns a registration that needs a write, in a subject that nobody else uses.
func (l *schemaLoad) last(keeper int) histories.RegistryCall {
	subject := l.subjects + 4 + 2*int64(keeper)
	return withSchema(histories.RegistryCall{Subject: subjectName(subject)}, subject, 1)
}

// erasure returns the requests that register a schema and delete it for good, and then one that registers another.
func (l *schemaLoad) erasure() (erasure, successor []histories.RegistryCall) {
	subject := l.subjects + 2
	register := histories.RegistryCall{Subject: subjectName(subject)}
	erasure = []histories.RegistryCall{
		withSchema(register, subject, 1),
		{Request: histories.DeleteSubject, Subject: register.Subject},
		{Request: histories.DeleteSubject, Subject: register.Subject, Permanent: true},
	}
	return erasure, []histories.RegistryCall{withSchema(register, subject, 2)}
}

func (l *schemaLoad) finalReads() (calls []histories.RegistryCall) {
	for subject := range l.subjects {
		calls = append(calls,
			histories.RegistryCall{Request: histories.ListVersions, Subject: subjectName(subject)},
			histories.RegistryCall{Request: histories.GetLevel, Subject: subjectName(subject)})
	}
	for id := range l.highestID {
		calls = append(calls, histories.RegistryCall{Request: histories.GetSchema, ID: id + 1})
	}
	return calls
}

func (l *schemaLoad) learn(a *histories.RegistryAnswer) {
	l.highestID = max(l.highestID, a.ID)
	l.highestVersion = max(l.highestVersion, a.Version)
}

// schemaOf returns the Avro schema of a call. The type of one field tells the families apart.
func (l *schemaLoad) schemaOf(c *histories.RegistryCall) registry.Schema {
	kind := "long"
	if c.Family == 2 {
		kind = "boolean"
	}
	text := simpleSchema{kind: kind, number: c.Schema}.Text()
	l.numbers[text] = c.Schema
	return registry.Schema{Text: text}
}

// carryOut decides a call on a state.
func (l *schemaLoad) carryOut(
	state *registry.State, c *histories.RegistryCall,
) (histories.RegistryAnswer, []registry.Record) {
	var (
		a       histories.RegistryAnswer
		entry   registry.Entry
		entries []registry.Entry
		records []registry.Record
		err     error
	)
	switch c.Request {
	case histories.RegisterSchema:
		entry, records, err = state.Register(registry.Registration{Subject: c.Subject, Schema: l.schemaOf(c)})
	case histories.LookUpSchema:
		entry, err = state.Lookup(c.Subject, l.schemaOf(c), false, false)
	case histories.GetSchema:
		entries, err = state.ByID(registry.ID(c.ID))
		if err == nil {
			// A text that nobody has sent gets a number that nobody has used.
			a.Schema = cmp.Or(l.numbers[entries[0].Text], schemasPerPair*schemasPerPair)
		}
	case histories.ListVersions:
		entries, err = state.Versions(c.Subject, false)
		for _, e := range entries {
			a.Versions = append(a.Versions, int64(e.Version))
		}
	case histories.DeleteVersion:
		_, records, err = state.DeleteVersion(c.Subject, registry.Version(c.Version), c.Permanent)
	case histories.DeleteSubject:
		var versions []registry.Version
		versions, records, err = state.DeleteSubject(c.Subject, c.Permanent)
		for _, v := range versions {
			a.Versions = append(a.Versions, int64(v))
		}
	case histories.SetLevel:
		records, err = state.SetConfig(c.Subject, registry.Config{Level: registry.Level(c.Level)})
	case histories.GetLevel:
		var config registry.Config
		config, err = state.Config(c.Subject, false)
		a.Level = string(config.Level)
	}

	if err != nil {
		return histories.RegistryAnswer{Refused: int64(registry.CodeOf(err))}, nil
	}
	a.ID = int64(entry.ID)
	a.Version = int64(entry.Version)
	return a, records
}
