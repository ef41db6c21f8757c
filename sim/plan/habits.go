package plan

// Habits are further features that the clients of a plan use, as real applications do.
type Habits struct {
	// SeveralTopics adds a side topic, to which Kafka's producers and all transactions write as well.
	// Consumer groups and Kafka's consumers then read all of Plan.Topics.
	SeveralTopics bool `json:"several_topics,omitempty"`
	// Headers: some records have headers.
	Headers bool `json:"headers,omitempty"`
	// Varied: members draw from more ways to commit. Kafka's clients may use zstd and tiny fetches, stay with
	// one node for metadata, and restart as static members.
	Varied bool `json:"varied,omitempty"`
	// Restless: readers are short-lived, and some clients have short timeouts. Kafka's members join one by one,
	// and its producers often take a new id.
	Restless bool `json:"restless,omitempty"`
	// Console adds a Kafka client that searches logs, administers groups of its own, and times failovers.
	Console bool `json:"console,omitempty"`
	// Followers: most of Kafka's consumers have a rack. They read where the leader sends them, and sometimes at any node.
	Followers bool `json:"followers,omitempty"`
	// FetchSessions: Kafka's consumers use fetch sessions, if their version of Fetch has them.
	FetchSessions bool `json:"fetch_sessions,omitempty"`
}

// SidePartitions is the number of partitions of the side topic.
const SidePartitions = 2

// SideTopic is the name of the topic that Habits.SeveralTopics adds.
func (p *Plan) SideTopic() string { return "side-" + p.Workload.Topic }

// Topics returns the topics that last for the whole run. The workload's main topic is the first.
func (p *Plan) Topics() []string {
	names := append([]string{p.Workload.Topic}, p.Pipeline.Topics()...)
	if p.Habits.SeveralTopics {
		names = append(names, p.SideTopic())
	}
	if p.Overload.Used() {
		names = append(names, FloodTopic)
	}
	return names
}

// Subscription returns the topics that ordinary consumer groups read.
func (p *Plan) Subscription() []string {
	if p.Habits.SeveralTopics {
		return p.Topics()
	}
	return []string{p.Workload.Topic}
}

// drawHabits is called when the plan has all its other clients, and its thresholds.
func (g *generator) drawHabits() {
	p, s := g.plan, g.seed.Split("habits")
	h, grouped := &p.Habits, p.Workload.Grouped() || p.Kafka.Members > 0
	h.Headers, h.Varied, h.Console = s.Chance(1, 2), s.Chance(3, 4), s.Chance(1, 3)
	h.Console = h.Console || p.Families.Load && s.Split("console").Chance(1, 2) // it knows best what failing calls may answer
	h.Console = h.Console || p.Scenario != nil && g.hasFault(Isolate)           // no other Kafka client is timed
	several := s.Chance(1, 2) || h.Console && p.Families.Load                   // so that a request can fail in part
	h.SeveralTopics = several && (p.SpeaksKafka() || p.Pipeline.Used()) || grouped && p.Pipeline.Used()
	h.FetchSessions = p.SpeaksKafka() && s.Split("fetch sessions").Chance(3, 4)
	p.Config.Coalesce = p.SpeaksKafka() && s.Split("coalesce").Chance(1, 2)
	h.Followers = p.SpeaksKafka() && s.Split("followers").Chance(1, 2)
	if h.Followers && p.Racks == nil && p.Scenario == nil {
		p.Racks = racksOf("abcdefghijkl") // a rack for each node restricts no placement
	}
	if s := s.Split("unreadable"); h.Followers && s.Chance(3, 4) {
		p.Thresholds = p.Thresholds.with(unreadableTicks, s.Between(4, 10)) // most plans end before the usual time does
	}
	if h.Console && !grouped && !p.Pipeline.Used() { // idle shards would only cost time
		p.Thresholds = p.Thresholds.with(groupShards, s.Between(1, 2))
	}
}

// drawOrdinaryGroup gives half of the pipelines an ordinary consumer group, of our own clients or of Kafka's.
// It comes before the faults, because it changes the numbers of the pipeline's clients.
func (g *generator) drawOrdinaryGroup() {
	p, s := g.plan, g.seed.Split("ordinary group")
	switch w := &p.Workload; s.Below(4) {
	case 0:
		w.Members, w.Failing, w.Churning, w.Latest = int(s.Between(1, 2)), s.Chance(1, 2), s.Chance(2, 3), s.Chance(1, 3)
	case 1:
		p.Kafka.Members, p.Kafka.Protocol = int(s.Between(1, 2)), protocols[s.Below(int64(len(protocols)))]
	}
}
