package table

import (
	"fmt"
	"html"
	"maps"
	"math"
	"slices"
	"strings"
)

// The chart's layout, in pixels.
const (
	chartWidth, lineHeight       = 720, 20
	plotLeft, plotWidth, plotTop = 170, 400, 54
	legendLeft                   = plotLeft + plotWidth + 28
)

// The colors are of medium brightness, so that they show on light and on dark pages.
const ink = "#767d87"

var (
	colors = []string{"#2f81f7", "#d9730d", "#1f9e74", "#c25fb4", "#a8901a", "#e5534b"}
	// A circle, a diamond, a square and two triangles tell the columns apart without color.
	shapes = []string{"m-5 0a5 5 0 0 0 10 0a5 5 0 0 0-10 0", "m0-6 6 6-6 6-6-6", "m-4-4h8v8h-8", "m0-5 5 10h-10", "m0 5 5-10h-10"}
)

// chart is a dot plot of ratios, on a logarithmic axis.
type chart struct {
	strings.Builder
	labels []string
	// ratios has the binary logarithms, by column and then by index in labels. They lie from low to high.
	ratios    map[string]map[int]float64
	low, high float64
}

// Chart returns an SVG image of each column's rates, divided by those of the column base. If base has no
// rates, the first column that has some takes its place. rates maps the figures to draw to a suffix for
// their row's name.
func (t *Table) Chart(base string, rates map[string]string) string {
	c := t.relativeTo(base, rates)
	for _, column := range t.columns {
		if len(c.labels) == 0 {
			base, c = column, t.relativeTo(column, rates)
		}
	}
	columns := slices.DeleteFunc(slices.Clone(t.columns), func(name string) bool { return len(c.ratios[name]) == 0 })
	fmt.Fprintf(c, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" font-family="sans-serif" font-size="13" fill="%s">`,
		chartWidth, lineY(max(len(c.labels), len(columns))), ink)
	c.text(plotLeft+plotWidth/2, 12, "middle", "Rate relative to "+base+" (further right is faster)")
	c.drawGrid()
	for i, name := range slices.Backward(columns) { // so that the first column is on top
		c.drawColumn(i, name)
	}
	return c.String() + "</svg>\n"
}

func (t *Table) relativeTo(base string, rates map[string]string) *chart {
	c := &chart{ratios: make(map[string]map[int]float64), low: -1, high: 1}
	for _, column := range t.columns {
		c.ratios[column] = make(map[int]float64)
	}
	for _, l := range t.lines {
		suffix, isRate := rates[l.figure]
		below, _ := t.soundMedian(l, base)
		if !isRate || below <= 0 {
			continue
		}
		for _, column := range t.columns {
			if above, _ := t.soundMedian(l, column); above > 0 && column != base {
				ratio := math.Log2(above / below)
				c.ratios[column][len(c.labels)] = ratio
				c.low, c.high = min(c.low, math.Floor(ratio)), max(c.high, math.Ceil(ratio))
			}
		}
		c.labels = append(c.labels, l.row+suffix)
	}
	return c
}

func (c *chart) drawGrid() {
	var grid string
	vertical := func(ratio float64) string {
		return fmt.Sprintf("M%d %dv%d", c.x(ratio), plotTop-lineHeight/2, len(c.labels)*lineHeight)
	}
	for ratio := c.low; ratio <= c.high; ratio++ {
		grid += vertical(ratio)
		c.text(c.x(ratio), lineY(-1), "middle", fmt.Sprintf("%.3g×", math.Exp2(ratio)))
	}
	for i, label := range c.labels {
		grid += fmt.Sprintf("M%d %dh%d", plotLeft, lineY(i), plotWidth)
		c.text(plotLeft-12, lineY(i), "end", label)
	}
	fmt.Fprintf(c, `<g stroke="%s"><path opacity=".25" d="%s"/><path stroke-width="2" d="%s"/></g>`+"\n", ink, grid, vertical(0))
}

// drawColumn draws the i-th entry of the legend, and its dots.
func (c *chart) drawColumn(i int, name string) {
	dot := func(x, line int) string { return fmt.Sprintf("M%d %d%sz", x, lineY(line), shapes[i%len(shapes)]) }
	dots := dot(legendLeft, i)
	for _, line := range slices.Sorted(maps.Keys(c.ratios[name])) {
		dots += dot(c.x(c.ratios[name][line]), line)
	}
	fmt.Fprintf(c, `<path fill="%s" d="%s"/>`+"\n", colors[i%len(colors)], dots)
	c.text(legendLeft+12, lineY(i), "start", name)
}

func (c *chart) text(x, y int, anchor, text string) {
	fmt.Fprintf(c, `<text x="%d" y="%d" dy="4" text-anchor="%s">%s</text>`+"\n", x, y, anchor, html.EscapeString(text))
}

func (c *chart) x(ratio float64) int {
	return plotLeft + int(math.Round(plotWidth*(ratio-c.low)/(c.high-c.low)))
}

func lineY(line int) int { return plotTop + line*lineHeight }
