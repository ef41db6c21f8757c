package schema

import (
	"errors"
	"fmt"
	"math/big"
	"strconv"
	"strings"

	"github.com/twmb/avro"
)

// maxDigits limits a decimal's digits before the point and after it, because printing one takes more than linear time.
const maxDigits = 1000

var errLongDecimal = fmt.Errorf("the decimal has more than %d digits", maxDigits)

// formatDecimal returns the JSON of a decimal's digits, which are in two's complement.
func formatDecimal(digits []byte, scale int64, s style) (string, error) {
	if len(digits) > maxDigits/2 || scale > maxDigits || scale < -maxDigits {
		return "", errLongDecimal
	}
	exact := avro.RatFromBytes(digits, int(scale))
	places := int(scale)
	switch {
	case s == forRules:
		places, _ = exact.FloatPrec()
	case scale < 0:
		return fmt.Sprintf("%se%d", avro.RatFromBytes(digits, 0).Num(), -scale), nil
	}
	return exact.FloatString(places), nil
}

// formatBigDecimal is for a decimal that has its own scale.
func formatBigDecimal(data []byte, s style) (string, error) {
	r := avroReader{data: data}
	digits, noDigits := r.sized()
	scale, noScale := r.long()
	if noDigits != nil || noScale != nil || len(r.data) > 0 {
		return "", errors.New("the bytes are no big-decimal")
	}
	return formatDecimal(digits, scale, s)
}

// decimalBytes returns what the bytes or the fixed type of a decimal hold.
func decimalBytes(n *avro.SchemaNode, value any) ([]byte, error) {
	exact := parseNumber(value)
	if exact == nil {
		return nil, fmt.Errorf("%s is no decimal; write a number such as 19.99", describe(value))
	}
	scale := n.Scale
	if n.LogicalType == "big-decimal" {
		scale = writtenScale(fmt.Sprint(value))
	}
	if scale > maxDigits || scale < -maxDigits || n.Size > maxDigits/2 {
		return nil, errLongDecimal
	}
	shift, _ := new(big.Rat).SetString(fmt.Sprint("1e", scale))
	unscaled := exact.Mul(exact, shift)
	if !unscaled.IsInt() {
		return nil, fmt.Errorf("%s has more than %d decimal places", describe(value), scale)
	}
	count := len(strings.TrimLeft(unscaled.Num().String(), "-0"))
	digits := twosComplement(unscaled.Num(), n.Size)
	switch {
	case count > maxDigits:
		return nil, errLongDecimal
	case n.LogicalType == "big-decimal":
		return appendLong(appendSized(nil, digits), int64(scale)), nil
	case count > n.Precision:
		return nil, fmt.Errorf("%s has more than %d digits before the point", describe(value), n.Precision-n.Scale)
	}
	return digits, nil
}

// writtenScale returns 2 for 1.50, and -3 for 1e3.
func writtenScale(text string) int {
	mantissa, exponent, _ := strings.Cut(strings.ToLower(text), "e")
	_, places, _ := strings.Cut(mantissa, ".")
	shift, _ := strconv.Atoi(exponent) // it may be missing
	return len(places) - shift
}

// twosComplement returns as few bytes as possible, but at least size.
func twosComplement(i *big.Int, size int) []byte {
	magnitude := i
	if i.Sign() < 0 {
		magnitude = new(big.Int).Not(i)
	}
	b := magnitude.FillBytes(make([]byte, max(size, magnitude.BitLen()/8+1)))
	if i.Sign() < 0 {
		for at := range b {
			b[at] = ^b[at]
		}
	}
	return b
}
