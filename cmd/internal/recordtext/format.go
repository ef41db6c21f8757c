// Package recordtext converts records to and from the lines that the commands print and read: JSON, or a
// format with placeholders. It opens no files.
package recordtext

import (
	"bufio"
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
)

// Format is a parsed --format, such as '%k\t%v'. It consists of placeholders for parts of a
// record, and the text between them.
type Format []formatPiece

// formatPiece is either a placeholder or text. part is the placeholder's letter, such as 'v' for
// the value, or 0 for text.
type formatPiece struct {
	part byte
	text string
}

// formatParts are the letters of all placeholders. 'reprise produce' accepts only inputParts.
const (
	formatParts = "vkhTopt"
	inputParts  = "vkhT"
)

// ParseFormat splits a --format into placeholders and text. It never fails: an unknown sequence
// such as %x or \q is kept as literal text.
func ParseFormat(format string) Format {
	var f Format
	add := func(text string) {
		if n := len(f); n > 0 && f[n-1].part == 0 {
			f[n-1].text += text
		} else if text != "" {
			f = append(f, formatPiece{text: text})
		}
	}
	for {
		at := strings.IndexAny(format, `%\`)
		if at < 0 || at == len(format)-1 {
			add(format)
			return f
		}
		add(format[:at])
		switch mark := format[at : at+2]; {
		case mark == "%%":
			add("%")
		case mark == `\n`:
			add("\n")
		case mark == `\t`:
			add("\t")
		case mark[0] == '%' && strings.IndexByte(formatParts, mark[1]) >= 0:
			f = append(f, formatPiece{part: mark[1]})
		default:
			add(mark)
		}
		format = format[at+2:]
	}
}

// Print writes a record.
func (f Format) Print(out *bufio.Writer, r client.GroupRecord) {
	for _, piece := range f {
		switch piece.part {
		case 0:
			out.WriteString(piece.text)
		case 'v':
			out.Write(r.Value)
		case 'k':
			out.Write(r.Key)
		case 'h':
			for i, h := range r.Headers {
				if i > 0 {
					out.WriteByte(',')
				}
				fmt.Fprintf(out, "%s=%s", h.Key, h.Value)
			}
		case 'T':
			fmt.Fprint(out, int64(r.Timestamp))
		case 'o':
			fmt.Fprint(out, r.Offset)
		case 'p':
			fmt.Fprint(out, r.Partition)
		case 't':
			out.WriteString(r.Topic)
		}
	}
}

// forInput checks that the format can parse lines of input, and drops its trailing newline. For
// example, '%k%v' is an error, because nothing shows where the key ends.
func (f Format) forInput() (Format, error) {
	const ask = `; give one like '%k\t%v', or json`
	if n := len(f); n > 0 && f[n-1].part == 0 {
		f[n-1].text = strings.TrimSuffix(f[n-1].text, "\n")
	}
	for i, piece := range f {
		switch {
		case piece.part != 0 && strings.IndexByte(inputParts, piece.part) < 0:
			return nil, fmt.Errorf("%%%c is of a record that is in a topic, and cannot be given%s", piece.part, ask)
		case piece.part != 0 && i > 0 && f[i-1].part != 0:
			return nil, fmt.Errorf("nothing separates %%%c from %%%c%s", f[i-1].part, piece.part, ask)
		case strings.Contains(piece.text, "\n"):
			return nil, fmt.Errorf("a record is one line%s", ask)
		}
	}
	if !f.has('v') {
		return nil, fmt.Errorf("it has no %%v for the value%s", ask)
	}
	return f, nil
}

func (f Format) has(part byte) bool {
	return slices.ContainsFunc(f, func(p formatPiece) bool { return p.part == part })
}

// scan reads a record from a line. With the format '%k:%v', for example, the key ends at the first
// colon.
func (f Format) scan(line []byte) (r client.Record, err error) {
	for i, piece := range f {
		if piece.part == 0 {
			rest, found := bytes.CutPrefix(line, []byte(piece.text))
			if !found {
				return r, fmt.Errorf("it does not begin with %q", piece.text)
			}
			line = rest
			continue
		}
		part, rest := line, []byte(nil)
		if i+1 < len(f) && f[i+1].text != "" {
			at := bytes.Index(line, []byte(f[i+1].text))
			if at < 0 {
				return r, fmt.Errorf("%q is missing after %%%c", f[i+1].text, piece.part)
			}
			part, rest = line[:at], line[at:]
		}
		if err := setPart(&r, piece.part, part); err != nil {
			return r, err
		}
		line = rest
	}
	if len(line) > 0 {
		return r, fmt.Errorf("%q stands after the record's end", line[:min(len(line), 40)])
	}
	return r, nil
}

// setPart sets a part of a record from its text. If the key's text is empty, the record has no key.
func setPart(r *client.Record, part byte, text []byte) error {
	switch part {
	case 'v':
		r.Value = text
	case 'k':
		if len(text) > 0 {
			r.Key = text
		}
	case 'T':
		at, err := strconv.ParseInt(string(text), 10, 64)
		if err != nil {
			return fmt.Errorf("%%T is a time in milliseconds since 1970, and not %q", text)
		}
		r.Timestamp = api.Milliseconds(at)
	case 'h':
		if len(text) == 0 {
			return nil
		}
		for pair := range strings.SplitSeq(string(text), ",") {
			h, err := ParseHeader(pair)
			if err != nil {
				return err
			}
			r.Headers = append(r.Headers, h)
		}
	}
	return nil
}

// ParseHeader parses NAME=VALUE.
func ParseHeader(pair string) (client.Header, error) {
	name, value, found := strings.Cut(pair, "=")
	if !found || name == "" {
		return client.Header{}, fmt.Errorf("a header is NAME=VALUE, and not %q", pair)
	}
	return client.Header{Key: name, Value: []byte(value)}, nil
}
