// Package textfile reads text files as people save them: in UTF-8 or UTF-16, with a byte-order mark
// or without, with whole numbers written as 1000.0, and with fields that other programs have added.
// It opens no files, and does not know what their contents mean.
//
// This package is not a stable API.
package textfile

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// NewReader returns the text of a file as UTF-8, without a byte-order mark. It recognizes UTF-16 by
// this mark, and passes everything else on unchanged. NewReader waits for the first byte.
func NewReader(from io.Reader) io.Reader {
	b := bufio.NewReaderSize(from, 0) // the smallest buffer, so that large reads bypass it
	// Look at one byte only, because a terminal may have no second byte yet. If it is ASCII, there
	// is no byte-order mark.
	if first, err := b.Peek(1); err != nil || first[0] < utf8.RuneSelf {
		return b
	}
	return transform.NewReader(b, unicode.BOMOverride(transform.Nop))
}

// Check returns an error if the bytes are not UTF-8 text but, for example, a picture or an archive.
func Check(text []byte) error {
	if utf8.Valid(text) && bytes.IndexByte(text, 0) < 0 {
		return nil
	}
	const most = 60
	return fmt.Errorf("not text in UTF-8; save the file as UTF-8: %+q", text[:min(len(text), most)])
}
