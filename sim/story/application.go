package story

// Application is what a user's program did in a run, in the user's terms. A page shows it. All of its texts
// are printable, and all of its times are in microseconds since the cluster was ready.
type Application struct {
	// Steps are in the order of their times.
	Steps   []Step   `json:"steps"`
	Records []Record `json:"records"`
	// Rows are the timelines of the processes, of the other targets of faults, and of the partitions.
	Rows []Row `json:"rows"`
	// Limits says what the lists leave out.
	Limits string `json:"limits"`
}

// Step is one thing that a process did, or that happened to it.
type Step struct {
	Micros int64 `json:"at"`
	// Row is the name of the step's row, or "".
	Row  string `json:"row"`
	Text string `json:"text"`
	// Records are indexes into Application.Records.
	Records []int `json:"records,omitempty"`
	// Told: the step is a line of the story. Wrong: it did the harm.
	Told  bool `json:"told,omitempty"`
	Wrong bool `json:"wrong,omitempty"`
	Fault bool `json:"fault,omitempty"`
}

// Record is a user's record as text.
type Record struct {
	// Place is the partition and the offset.
	Place   string `json:"place"`
	Key     string `json:"key"`
	Value   string `json:"value"`
	Headers string `json:"headers,omitempty"`
	// Origin names the writer, and says if the record was aborted.
	Origin string `json:"origin"`
	// Followed: the story is about this record.
	Followed bool `json:"followed,omitempty"`
}

// Row is a timeline.
type Row struct {
	Name  string `json:"name"`
	Spans []Span `json:"spans,omitempty"`
}

// Span is a time in which a process ran or owned a partition, or in which a fault lasted.
type Span struct {
	From int64  `json:"from"`
	To   int64  `json:"to"`
	Text string `json:"text"`
	// Process is "" for a fault.
	Process string `json:"process,omitempty"`
}
