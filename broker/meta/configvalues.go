package meta

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// ConfigType is the type of a config's value. The numbers are those of Kafka's protocol.
type ConfigType int8

// The types of configs.
const (
	BooleanConfig ConfigType = 1
	StringConfig  ConfigType = 2
	IntConfig     ConfigType = 3
	LongConfig    ConfigType = 5
	DoubleConfig  ConfigType = 6
	ListConfig    ConfigType = 7
)

// domain is the set of values that a config may have. Every value is stored as a number from low to
// high: an integer as itself, a word as its index, and a fraction as its bits, which ascend with it.
type domain struct {
	typ       ConfigType
	low, high int64
	words     []string
	// unit follows the range in messages.
	unit string
	// unlimited: NoLimit is allowed, too.
	unlimited bool
	// accepts is set for a domain of free text. Its only word is the default, and unit describes the others.
	accepts func(string) bool
}

// textValue is a value with its text. Free text has the number 0.
type textValue struct {
	text   string
	number int64
}

// The fractions 0.5 and 1 as they are stored: their bits by IEEE 754.
const (
	fractionHalf = 0x3fe << 52
	fractionOne  = 0x3ff << 52
)

var (
	boolean = oneOf(BooleanConfig, "false", "true")
	ratio   = domain{typ: DoubleConfig, high: fractionOne}
)

func ints(low, high int64, unit string) domain {
	return domain{typ: IntConfig, low: low, high: high, unit: unit}
}

func longs(low int64, unit string) domain {
	return domain{typ: LongConfig, low: low, high: math.MaxInt64, unit: unit}
}

func limit(unit string) domain {
	return domain{typ: LongConfig, high: math.MaxInt64, unit: unit, unlimited: true}
}

func oneOf(typ ConfigType, words ...string) domain {
	return domain{typ: typ, high: int64(len(words) - 1), words: words}
}

func freeText(standard string, accepts func(string) bool, description string) domain {
	return domain{typ: StringConfig, words: []string{standard}, unit: description, accepts: accepts}
}

// read is parse with the value's usual spelling.
func (d *domain) read(text string) (textValue, bool) {
	number, ok := d.parse(text)
	if ok && d.accepts == nil {
		text = d.format(number)
	}
	return textValue{text, number}, ok
}

func (d *domain) has(value int64) bool {
	return value >= d.low && value <= d.high || d.unlimited && value == NoLimit
}

// parse returns the number for a text, and whether the domain has it.
func (d *domain) parse(text string) (int64, bool) {
	if d.accepts != nil {
		return 0, d.accepts(text)
	}
	switch d.typ {
	case IntConfig, LongConfig:
		n, err := strconv.ParseInt(text, 10, 64)
		return n, err == nil && d.has(n)
	case DoubleConfig:
		f, err := strconv.ParseFloat(text, 64)
		bits := int64(math.Float64bits(f)) //detvet:allow floats parsing rounds alike on every machine
		return bits, err == nil && d.has(bits)
	case BooleanConfig:
		text = strings.ToLower(text)
	case ListConfig:
		text = strings.ReplaceAll(text, " ", "")
	}
	i := slices.Index(d.words, text)
	return int64(i), i >= 0
}

// format is the inverse of parse.
func (d *domain) format(value int64) string {
	switch d.typ {
	case IntConfig, LongConfig:
		return strconv.FormatInt(value, 10)
	case DoubleConfig:
		return strconv.FormatFloat(math.Float64frombits(uint64(value)), 'f', -1, 64) //detvet:allow floats nothing is computed
	}
	return d.words[value]
}

// describe names the values, for people.
func (d *domain) describe() string {
	switch {
	case d.accepts != nil:
		return d.unit
	case d.typ == ListConfig && len(d.words) == 1:
		return `"*" or a list of PARTITION:NODE` // see replicaLists
	case d.words != nil:
		return `"` + strings.Join(d.words, `" or "`) + `"`
	case d.low == d.high:
		return d.format(d.low)
	case d.unlimited && d.high < math.MaxInt64:
		return fmt.Sprintf("%d to %d %s, or %d for no limit", d.low, d.high, d.unit, NoLimit)
	case d.unlimited:
		return fmt.Sprintf("%d or more %s, or %d for no limit", d.low, d.unit, NoLimit)
	case d.high == math.MaxInt64:
		return fmt.Sprintf("%d or more %s", d.low, d.unit)
	}
	return strings.TrimSpace(fmt.Sprintf("%s to %s %s", d.format(d.low), d.format(d.high), d.unit))
}
