package clients

import (
	"context"
	"errors"
	"io/fs"
	"iter"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// relay is a correct program for "reprise-sim exec", whose argument is a mode. It copies keys and
// values from one topic to another, and counts a record as done only when its copy is acknowledged.
//
// A relay keeps its library's timeouts and retries, and has none of its own. It aborts a transaction
// that has failed, or ends with the error and is restarted. At SIGTERM it leaves its group.
type relay struct {
	mode    mode
	brokers []string
	// id is the transactional id.
	id string
	// position is the file with the next offset in the mode plain.
	position string
}

// mode says how a relay keeps its place in the input.
type mode string

const (
	plain        mode = "plain"   // in a file; the input has one partition
	classicGroup mode = "group"   // by the library's usual commits
	kip848Group  mode = "kip-848" // the same, with the newer group protocol
	transactions mode = "transactions"
)

// These names stand in the relays under testdata, too.
const (
	relayInput, relayOutput, relayGroup = "input", "output", "relays"
	// sendHeader differs in each record that a relay sends, so only the library's retries can repeat it.
	sendHeader = "send"
)

// relayVariable names the library whose relay a process of the test binary runs.
const relayVariable = "RELAY_LIBRARY"

var goRelays = map[string]func(relay, context.Context) error{
	"franz-go": relay.withFranzGo, "sarama": relay.withSarama, "kafka-go": relay.withKafkaGo,
}

// runRelay is the main function of a relay in Go. It returns the exit code.
func runRelay(library string, m mode) int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	log.SetFlags(0)
	r := relay{
		mode: m, brokers: strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ","),
		id: os.Getenv("REPRISE_PROCESS"), position: filepath.Join(os.Getenv("REPRISE_DIR"), "position"),
	}
	if err := goRelays[library](r, ctx); err != nil && !errors.Is(err, ctx.Err()) {
		log.Print(err)
		return 1
	}
	return 0
}

func exitOn(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func (r relay) loadPosition() int64 {
	text, err := os.ReadFile(r.position)
	if errors.Is(err, fs.ErrNotExist) {
		return 0
	}
	offset, malformed := strconv.ParseInt(string(text), 10, 64)
	exitOn(errors.Join(err, malformed))
	return offset
}

func (r relay) savePosition(offset int64) error {
	if err := os.WriteFile(r.position+".new", strconv.AppendInt(nil, offset, 10), 0o600); err != nil {
		return err
	}
	return os.Rename(r.position+".new", r.position)
}

// batches yields all that has arrived on a channel, again and again, until the channel or ctx ends.
func batches[M any](ctx context.Context, messages <-chan M) iter.Seq[[]M] {
	return func(yield func([]M) bool) {
		for {
			select {
			case <-ctx.Done():
				return
			case first, open := <-messages:
				batch := []M{first}
				for range len(messages) {
					batch = append(batch, <-messages)
				}
				if !open || !yield(batch) {
					return
				}
			}
		}
	}
}
