package soak

import (
	"bytes"
	"fmt"
	"html/template"
	"math"
	"os"
	"path/filepath"
	"time"
)

// page is the data of testdata/page.html.
type page struct {
	State, Summary string
	Findings       []string
	Length         time.Duration
	Plots          []plot
}

type plot struct {
	Name string
	// Ticks label the axis from the top down.
	Ticks []float64
	// Lines are SVG paths in a square of 1000 by 1000.
	Lines []string
	// Quarters are the means of the first line in each quarter of the run.
	Quarters []float64
}

func (s *soak) pagePath() string { return filepath.Join(s.folder, "soak.html") }

// writePage plots the samples so far. The state is shown unless the test has failed.
func (s *soak) writePage(state string) {
	p := page{State: state, Summary: s.summary(), Findings: s.growing, Length: time.Since(s.watch.begun).Round(time.Second)}
	if s.T.Failed() {
		p.State = "failed"
	}
	if *length < shortestJudged {
		p.Findings = []string{"The run is too short to judge growth."}
	}
	samples := s.watch.taken()
	for i, r := range resources {
		p.Plots = append(p.Plots, linearPlot(r.name, samples, i))
	}
	p.Plots = append(p.Plots, latencyPlot(samples))
	var text bytes.Buffer
	s.must(pageTemplate.Execute(&text, p))
	s.must(os.WriteFile(s.pagePath(), text.Bytes(), 0o666))
}

var pageTemplate = template.Must(template.ParseFiles("testdata/page.html"))

func linearPlot(name string, samples []sample, resource int) plot {
	const step = 20
	top := float64(step)
	for _, s := range samples {
		for _, used := range s.used {
			if used[resource] > top {
				top = step * math.Ceil(used[resource]/step)
			}
		}
	}
	p := plot{Name: name, Ticks: []float64{top, top * 3 / 4, top / 2, top / 4, 0}}
	for node := range nodes {
		p.Lines = append(p.Lines, line(samples, func(s sample) float64 { return s.used[node][resource] / top }))
	}
	p.Quarters = blockMeans(series(samples, 0, resource), 4)
	return p
}

// latencyPlot has a logarithmic axis, because a kill delays produces for seconds.
func latencyPlot(samples []sample) plot {
	height := func(s sample) float64 { return min(max(math.Log10(s.p99)/4, 0), 1) }
	return plot{Name: "p99 of all produces, ms", Ticks: []float64{10000, 1000, 100, 10, 1}, Lines: []string{line(samples, height)}}
}

// line returns a path through heights from 0 to 1, with a gap at each NaN. "h0" makes a lone point a dot.
func line(samples []sample, height func(sample) float64) string {
	var path []byte
	command := 'M'
	for _, s := range samples {
		if math.IsNaN(height(s)) {
			command = 'M'
			continue
		}
		path = fmt.Appendf(path, "%c%.1f %.0fh0", command, 1000*float64(s.at)/float64(samples[len(samples)-1].at), 1000*(1-height(s)))
		command = 'L'
	}
	return string(path)
}
