// Package page renders a run as an HTML page: a summary of what went wrong, a diagram of the
// messages, the logs of the replicas, and the state at every moment.
//
// The page is one file that needs nothing else. Go only selects and packs the data; the scripts
// beside this file draw it.
//
// This package is not a stable API.
package page

import (
	"bytes"
	"compress/gzip"
	_ "embed" // the parts of the page
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/story"
)

// Page is what Write shows on a page.
type Page struct {
	// Story may be nil if there is only a history. It is then that of story.OfHistory.
	Story *story.Story
	// Plan and Recording are nil if there is only a history, for example one that Jepsen wrote.
	Plan      *plan.Plan
	Recording *recording.Recording
	History   *histories.History
	Report    *checker.Report
}

var (
	//go:embed page.html
	frame string
	//go:embed page.css
	style string
	//go:embed run.js
	runScript string
	//go:embed scope.js
	scopeScript string
	//go:embed draw.js
	drawScript string
	//go:embed logs.js
	logsScript string
	//go:embed overview.js
	overviewScript string
	//go:embed plots.js
	plotsScript string
	//go:embed moment.js
	momentScript string
	//go:embed application.js
	applicationScript string
	//go:embed page.js
	pageScript string
)

// Write writes the page of a run, or of a history without a run.
func Write(w io.Writer, p Page) error {
	data, err := pack(newData(p))
	if err != nil {
		return fmt.Errorf("pack the run for its page: %w", err)
	}
	// The data is in Base64. So no name in the run can be taken for HTML markup.
	_, err = strings.NewReplacer(
		"{{style}}", style,
		"{{script}}", runScript+scopeScript+drawScript+logsScript+overviewScript+plotsScript+momentScript+applicationScript+pageScript,
		"{{data}}", base64.StdEncoding.EncodeToString(data),
	).WriteString(w, frame)
	return err
}

// pack returns the compressed JSON of a value.
func pack(value any) ([]byte, error) {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	if err := json.NewEncoder(z).Encode(value); err != nil {
		return nil, err
	}
	err := z.Close()
	return b.Bytes(), err
}
