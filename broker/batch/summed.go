package batch

import "hash/crc32"

// minDerivedBytes is the size from which it is cheaper to derive a batch's CRC than to compute it.
const minDerivedBytes = 16 << 10

// Sum returns the CRC-32C of any bytes.
func Sum(data []byte) uint32 { return crc32.Checksum(data, castagnoli) }

// ParseSummed is Parse for the batch whole[start:], if sum is the CRC-32C of whole. It checks the
// same, but need not read the records of a large batch.
//
// A node computes the CRC of each log entry for its segment. The batch's own CRC follows from that
// one, because a CRC is linear:
//
//	crc(head + body) = shift(crc(head), len(body)) xor crc(body)
func ParseSummed(whole []byte, start int, sum uint32) (Info, error) {
	if len(whole)-start < minDerivedBytes {
		return Parse(whole[start:])
	}
	return parse(whole[start:], func([]byte) uint32 {
		head := whole[:start+atAttributes]
		return sum ^ shift(Sum(head), len(whole)-len(head))
	}, false)
}

// A CRC is a polynomial over the bits, modulo the generator. Its highest bit stands for x^0.
const xToThe8 uint32 = 1 << (31 - 8)

// shift multiplies a CRC by x^(8*bytes), by repeated squaring. That is what becomes of the CRC's
// share in the result while so many further bytes are summed.
func shift(crc uint32, bytes int) uint32 {
	for power := xToThe8; bytes > 0; bytes >>= 1 {
		if bytes&1 != 0 {
			crc = multiply(crc, power)
		}
		power = multiply(power, power)
	}
	return crc
}

// multiply returns a*b modulo the generator of CRC-32C.
func multiply(a, b uint32) (product uint32) {
	for ; a != 0; a <<= 1 {
		product ^= b * (a >> 31)
		b = b>>1 ^ crc32.Castagnoli*(b&1) // b*x
	}
	return product
}
