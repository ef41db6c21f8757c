package loop

import (
	"context"
	"fmt"
	"maps"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"
)

const stepBucket = "reprise_loop_step_duration_seconds_bucket"

// steps is a histogram: for each bound in seconds, the number of steps that took no longer.
type steps map[float64]float64

// scrapeSteps returns the sum of the nodes' histograms.
func scrapeSteps(ctx context.Context, nodes []Node) (steps, error) {
	sum := make(steps)
	for _, node := range nodes {
		if err := sum.scrape(ctx, node.Monitor); err != nil {
			return nil, fmt.Errorf("scrape %s: %w", node.Monitor, err)
		}
	}
	return sum, nil
}

func (s steps) scrape(ctx context.Context, address string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/metrics", nil)
	if err != nil {
		return err
	}
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	body, err := readBody(answer)
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(body)) {
		var bound, count float64
		if _, err := fmt.Sscanf(line, stepBucket+`{le="%g"} %g`, &bound, &count); err == nil {
			s[bound] += count
		}
	}
	if _, found := s[math.Inf(1)]; !found {
		return fmt.Errorf("there is no %s", stepBucket)
	}
	return nil
}

// longestSince returns the lowest bound that covers all steps since an earlier scrape, or else the
// highest finite one.
func (s steps) longestSince(before steps) (longest time.Duration) {
	all := math.Inf(1)
	for _, bound := range slices.Sorted(maps.Keys(s)) {
		if bound < all {
			longest = time.Duration(bound * float64(time.Second))
		}
		if s[bound]-before[bound] == s[all]-before[all] {
			break
		}
	}
	return longest
}
