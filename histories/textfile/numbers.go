package textfile

import (
	"bytes"
	"math/big"
)

// WholeNumbers rewrites the whole numbers of a JSON text as digits alone, such as 1000 for 1000.0
// or 1e3. All else stays as it is.
func WholeNumbers(text []byte) []byte {
	var changed []byte
	copied, quoted := 0, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			quoted = !quoted
		case quoted && c == '\\':
			i++
		case !quoted && '0' <= c && c <= '9':
			length := len(text[i:]) - len(bytes.TrimLeft(text[i:], "0123456789.eE+-"))
			if digits := whole(text[i : i+length]); digits != nil {
				changed = append(append(changed, text[copied:i]...), digits...)
				copied = i + length
			}
			i += length - 1
		}
	}
	return append(changed, text[copied:]...)
}

// WholeNumbers does not expand numbers beyond these bounds into digits, because 1e999999999 would
// become a billion digits. No field has numbers of more than 64 bits.
const (
	longestNumber   = 40
	longestExponent = len("+99")
	mostBits        = 64
)

// whole returns the digits of a whole number that is written like 1000.0 or 1e3. For every other
// number it returns nil.
func whole(number []byte) []byte {
	if len(number) > longestNumber || !bytes.ContainsAny(number, ".eE") {
		return nil
	}
	if _, exponent, _ := bytes.Cut(bytes.ToLower(number), []byte("e")); len(exponent) > longestExponent {
		return nil
	}
	// Parse as a big.Rat, because a float64 cannot hold every 64-bit integer exactly.
	value, ok := new(big.Rat).SetString(string(number))
	if !ok || !value.IsInt() || value.Num().BitLen() > mostBits {
		return nil
	}
	return value.Num().Append(nil, 10)
}
