package schema

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"math/big"

	"github.com/twmb/avro"
)

func appendLong(to []byte, i int64) []byte { return binary.AppendVarint(to, i) }

func appendSized(to, data []byte) []byte { return append(appendLong(to, int64(len(data))), data...) }

// appendScalar encodes a value without parts, from JSON or from a default.
func (a *avroCodec) appendScalar(to []byte, n *avro.SchemaNode, value any) ([]byte, error) {
	text, isText := value.(string)
	symbol, isSymbol := a.positions[n][text]
	switch {
	case n.Type == "null" && value == nil:
		return to, nil
	case n.Type == "boolean" && value == true:
		return append(to, 1), nil
	case n.Type == "boolean" && value == false:
		return append(to, 0), nil
	case n.Type == "string" && isText:
		return appendSized(to, []byte(text)), nil
	case n.Type == "enum" && isText && isSymbol:
		return appendLong(to, int64(symbol)), nil
	case n.Type == "int" || n.Type == "long":
		i, err := integerOf(n, value)
		return appendLong(to, i), err
	case n.Type == "float":
		f, err := floatOf(n, value, 32)
		return binary.LittleEndian.AppendUint32(to, math.Float32bits(float32(f))), err
	case n.Type == "double":
		f, err := floatOf(n, value, 64)
		return binary.LittleEndian.AppendUint64(to, math.Float64bits(f)), err
	case n.Type == "bytes":
		data, err := bytesOf(n, value)
		return appendSized(to, data), err
	case n.Type == "fixed":
		data, err := bytesOf(n, value)
		if err == nil && len(data) != n.Size {
			err = fmt.Errorf("%s has %d bytes, and not %d", nameOf(n), n.Size, len(data))
		}
		return append(to, data...), err
	}
	return nil, misfit(n, value)
}

func misfit(n *avro.SchemaNode, value any) error {
	return fmt.Errorf("%s is no %s", describe(value), nameOf(n))
}

func integerOf(n *avro.SchemaNode, value any) (_ int64, err error) {
	var exact *big.Rat
	switch v := value.(type) {
	case int32:
		return int64(v), nil
	case int64:
		exact = big.NewRat(v, 1)
	case json.Number:
		exact = parseNumber(v)
	case string:
		if logical := logicalTypeOf(n); logical != "" {
			exact, err = parseTime(logical, v)
		}
	}
	if err != nil {
		return 0, err
	}
	if exact != nil && exact.IsInt() && exact.Num().IsInt64() {
		if i := exact.Num().Int64(); n.Type == "long" || i == int64(int32(i)) {
			return i, nil
		}
	}
	return 0, misfit(n, value)
}

// quietNaN is the NaN that other languages write. Go's has one more bit set.
const quietNaN = 0x7ff8 << 48

func floatOf(n *avro.SchemaNode, value any, bits int) (float64, error) {
	switch v := value.(type) {
	case float32:
		return float64(v), nil
	case float64:
		return v, nil
	case json.Number:
		return nearestFloat(string(v), bits)
	}
	switch value {
	case "NaN":
		return math.Float64frombits(quietNaN), nil
	case "Infinity":
		return math.Inf(1), nil
	case "-Infinity":
		return math.Inf(-1), nil
	}
	return 0, misfit(n, value)
}

func bytesOf(n *avro.SchemaNode, value any) ([]byte, error) {
	if data, isDefault := value.([]byte); isDefault {
		return data, nil
	}
	text, isText := value.(string)
	switch logicalTypeOf(n) {
	case "decimal", "big-decimal":
		return decimalBytes(n, value)
	case "duration":
		return durationBytes(value)
	case "uuid":
		if data, ok := parseUUID(text); ok {
			return data, nil
		}
	}
	if !isText {
		return nil, misfit(n, value)
	}
	// Avro's JSON has one character for each byte.
	var data []byte
	for _, r := range text {
		if r > 0xff {
			return nil, fmt.Errorf(`%q is no byte; write bytes as the characters \u0000 to \u00ff`, r)
		}
		data = append(data, byte(r))
	}
	return data, nil
}

func durationBytes(value any) (data []byte, _ error) {
	names := []string{"months", "days", "milliseconds"}
	object, _ := value.(map[string]any)
	for _, name := range names {
		count := parseNumber(object[name])
		if len(object) != len(names) || count == nil || !count.IsInt() || count.Sign() < 0 || count.Num().BitLen() > 32 {
			return nil, fmt.Errorf(`%s is no duration, such as {"months": 0, "days": 1, "milliseconds": 0}`, describe(value))
		}
		data = binary.LittleEndian.AppendUint32(data, uint32(count.Num().Uint64()))
	}
	return data, nil
}
