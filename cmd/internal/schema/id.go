package schema

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// The headers into which a serializer may move the prefix of a key or value.
const (
	KeyHeader   = "__key_schema_id"
	ValueHeader = "__value_schema_id"
)

const (
	numberMagic = 0
	guidMagic   = 1
	guidBytes   = 16
)

// ID names a schema of a registry, by its number or by its GUID.
type ID struct {
	// prefix is how data begins that has this schema.
	prefix string
}

// NumberID returns the id with a number, which is not negative.
func NumberID(n int32) ID {
	return ID{string(binary.BigEndian.AppendUint32([]byte{numberMagic}, uint32(n)))}
}

// ParseID is the reverse of String.
func ParseID(text string) (ID, error) {
	if n, err := strconv.ParseInt(text, 10, 32); err == nil && n >= 0 {
		return NumberID(int32(n)), nil
	}
	if guid, ok := parseUUID(text); ok {
		return ID{string(append([]byte{guidMagic}, guid...))}, nil
	}
	return ID{}, fmt.Errorf("%.40q is no id of a schema, such as 7", text)
}

// cutID separates the id at the start of a key or value from the rest.
func cutID(data []byte) (id ID, rest []byte, _ error) {
	const numberBytes = 4
	switch {
	case len(data) > numberBytes && data[0] == numberMagic && data[1] < 0x80:
		return ID{string(data[:1+numberBytes])}, data[1+numberBytes:], nil
	case len(data) > guidBytes && data[0] == guidMagic:
		return ID{string(data[:1+guidBytes])}, data[1+guidBytes:], nil
	case len(data) == 0:
		return ID{}, nil, errors.New("it is empty")
	}
	return ID{}, nil, fmt.Errorf("it begins with %.20q, and not with a zero byte and the id of a schema", data)
}

// IsGUID reports whether the id is a GUID, which serializers write only into a header.
func (id ID) IsGUID() bool { return len(id.prefix) == 1+guidBytes }

// String returns the number, or the GUID with its hyphens.
func (id ID) String() string {
	if id.IsGUID() {
		return uuidText([]byte(id.prefix[1:]))
	}
	return fmt.Sprint(binary.BigEndian.Uint32([]byte(id.prefix[1:])))
}

// path is where a registry has the schema.
func (id ID) path() string {
	if id.IsGUID() {
		return "/schemas/guids/" + id.String()
	}
	return "/schemas/ids/" + id.String()
}

func uuidText(b []byte) string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

func parseUUID(text string) (_ []byte, ok bool) {
	b, err := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
	return b, err == nil && len(b) == guidBytes && strings.EqualFold(uuidText(b), text)
}
