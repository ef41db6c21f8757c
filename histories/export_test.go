package histories

// ParseLine reads one line. It does not check whether the event may follow the events before it.
func ParseLine(line []byte) (Event, error) { return parseLine(line, map[string]bool{}) }

// ParsePlain reads a line without encoding/json. It returns false if it cannot.
func ParsePlain(line []byte) (e Event, ok bool) {
	ok = new(plainFields).parsePlain(line, &e)
	return e, ok
}
