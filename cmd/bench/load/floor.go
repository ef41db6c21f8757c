package load

import (
	"os"
	"time"

	"github.com/reprise-mq/reprise/broker/osenv"
	"github.com/reprise-mq/reprise/cmd/bare"
	"github.com/reprise-mq/reprise/cmd/bench/machine"
	"github.com/reprise-mq/reprise/cmd/bench/table"
)

// Floor measures the baseline without a broker: the rate and CPU cost of sending records over
// loopback and syncing them to three files. The files are in a temporary folder under parent.
func Floor(parent string, d time.Duration) ([]table.Figure, error) {
	const batchRecords = 256
	path, err := os.MkdirTemp(parent, "floor")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(path)
	folder, err := osenv.OpenFolder(path)
	if err != nil {
		return nil, err
	}
	defer folder.Close()
	stream, err := bare.Open(folder, batchRecords*defaultRecordBytes)
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	Target{Duration: d}.prefault()()
	begun, cpu := time.Now(), machine.OwnCPU()
	batchRate, err := stream.Run(d)
	rate := batchRate * batchRecords
	return []table.Figure{
		{Name: Rate, Value: rate},
		{Name: totalCPU, Value: microseconds(machine.OwnCPU()-cpu) / (rate * time.Since(begun).Seconds())},
	}, err
}
