package plan

import (
	"fmt"
	"slices"
)

// Pipeline is a chain of steps that work in transactions. Step 0 writes new records. Each later step
// is a consumer group that reads the topic of the step before, and writes one record for each.
//
// In Fault.Client, the workers follow the members of the Kafka group, step by step. The readers come last.
type Pipeline struct {
	Steps []Step `json:"steps,omitempty"`
	// Partitions is the number of partitions of each step's topic; 0 is 1.
	Partitions int `json:"partitions,omitempty"`
	// Readers and KafkaReaders are the numbers of clients that read the committed records of all these
	// topics, with our own protocol and with Kafka's.
	Readers      int `json:"readers,omitempty"`
	KafkaReaders int `json:"kafka_readers,omitempty"`
	// Bystander: one more client writes to these topics without transactions, and deletes records of the last.
	Bystander bool `json:"bystander,omitempty"`
	// Pace divides the pauses of all these clients; 0 is 1.
	Pace int `json:"pace,omitempty"`
	// Compaction, if set, makes the last topic a compacted one.
	Compaction Compaction `json:"compaction,omitzero"`
}

// Step is a step of a Pipeline.
type Step struct {
	// Workers is the number of workers that have a transactional id of their own.
	Workers int `json:"workers"`
	// Rivals is the number of further workers. Each takes another's id over from time to time.
	Rivals int `json:"rivals,omitempty"`
	// Kafka is the version of Kafka's transaction protocol that the workers speak, 1 or 2. With 0
	// they use our own client.
	Kafka int `json:"kafka,omitempty"`
	// Protocol is how the workers rebalance if they speak Kafka's protocol; "" is Eager.
	Protocol Protocol `json:"protocol,omitempty"`
	// Aborts is the percentage of transactions that a worker aborts. In Stalls percent it stops for a
	// while, perhaps beyond its timeouts. In Quits percent it leaves the transaction open, and starts anew.
	Aborts int64 `json:"aborts,omitempty"`
	Stalls int64 `json:"stalls,omitempty"`
	Quits  int64 `json:"quits,omitempty"`
}

// StepName is the name of the topic that a step writes, and of the consumer group of its workers.
func StepName(step int) string { return fmt.Sprintf("step-%d", step) }

// TransactionalID is the id of a step's worker. Both count from 0.
func TransactionalID(step, worker int) string { return fmt.Sprintf("step-%d-%c", step, 'a'+worker) }

// Used reports whether the plan has a pipeline.
func (p *Pipeline) Used() bool { return len(p.Steps) > 0 }

// Width is the number of partitions of each step's topic.
func (p *Pipeline) Width() int { return max(p.Partitions, 1) }

// Topics returns the names of the steps' topics.
func (p *Pipeline) Topics() (names []string) {
	for i := range p.Steps {
		names = append(names, StepName(i))
	}
	return names
}

// LastTopic is the topic of the last step.
func (p *Pipeline) LastTopic() string { return StepName(len(p.Steps) - 1) }

// Workers is the number of all workers, rivals included.
func (p *Pipeline) Workers() (n int) {
	for _, s := range p.Steps {
		n += s.Workers + s.Rivals
	}
	return n
}

// ExtraLiveness is how much longer than usual the recovery may take. A rival that has crashed does not
// come back after the heal. With the protocol Consumer, it keeps its partitions for a session of 45 s.
func (p *Pipeline) ExtraLiveness() Milliseconds {
	if slices.ContainsFunc(p.Steps, func(s Step) bool { return s.Rivals > 0 && (s.Protocol == Consumer || s.Protocol == Migrating) }) {
		return 45_000
	}
	return 0
}

// FirstWorker is the number that the pipeline's first worker has in Fault.Client.
func (p *Plan) FirstWorker() int { return p.FirstClient(PipelineWorker) }

// SpeaksKafka reports whether any client of the plan speaks Kafka's protocol.
func (p *Plan) SpeaksKafka() bool {
	return p.Kafka.Used() || p.Habits.Console || p.Overload.Used() || p.Pipeline.KafkaReaders > 0 ||
		slices.ContainsFunc(p.Pipeline.Steps, func(s Step) bool { return s.Kafka > 0 })
}

// maxPipeline bounds the steps, partitions and readers of a pipeline, and the workers of a step.
const maxPipeline = 16

// CheckPipeline returns an error if the pipeline has an unknown name, or a number that is out of range.
func (p *Plan) CheckPipeline() error {
	l := &p.Pipeline
	switch most := max(l.Partitions, l.Readers, l.KafkaReaders); {
	case min(l.Partitions, l.Readers, l.KafkaReaders) < 0 || max(most, len(l.Steps)) > maxPipeline:
		return fmt.Errorf("a pipeline's numbers of steps, partitions and readers are from 0 to %d", maxPipeline)
	case l.Pace < 0 || l.Pace > maxPipeline:
		return fmt.Errorf("a pipeline's pace is from 0 to %d", maxPipeline)
	case (most > 0 || l.Bystander || l.Compacts()) && !l.Used():
		return fmt.Errorf("a pipeline needs from 1 to %d steps", maxPipeline)
	case slices.Contains(l.Topics(), p.Workload.Topic):
		return fmt.Errorf("a step writes the topic %q, so the workload's topic needs another name", p.Workload.Topic)
	}
	for i, s := range l.Steps {
		if err := s.check(); err != nil {
			return fmt.Errorf("step %d: %w", i, err)
		}
	}
	return p.checkCompaction()
}

func (s Step) check() error {
	switch {
	case s.Workers < 1 || s.Workers > maxPipeline || s.Rivals < 0 || s.Rivals > s.Workers:
		return fmt.Errorf("%d workers and %d rivals; from 1 to %d workers are possible, and one rival for each", s.Workers, s.Rivals, maxPipeline)
	case s.Kafka < 0 || s.Kafka > 2:
		return fmt.Errorf("kafka %d; the versions of the transaction protocol are 1 and 2, and 0 is our own client", s.Kafka)
	case s.Protocol != "" && !slices.Contains(protocols, s.Protocol):
		return fmt.Errorf("there is no protocol %q; the protocols are %v", s.Protocol, protocols)
	case min(s.Aborts, s.Stalls, s.Quits) < 0 || max(s.Aborts, s.Stalls, s.Quits) > 100:
		return fmt.Errorf("aborts %d, stalls %d, quits %d; each is a percentage from 0 to 100", s.Aborts, s.Stalls, s.Quits)
	}
	return nil
}
