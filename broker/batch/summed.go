package batch

import "github.com/reprise-mq/reprise/broker/internal/crc"

// Sum returns the CRC-32C of any bytes.
func Sum(data []byte) uint32 { return crc.Sum(data) }

// ParseSummed is Parse for the batch whole[start:], if sum is the CRC-32C of whole. It checks the
// same, but does not read the records.
func ParseSummed(whole []byte, start int, sum uint32) (Info, error) {
	return parse(whole[start:], func([]byte) uint32 {
		head := whole[:start+atAttributes]
		return crc.Cut(Sum(head), sum, len(whole)-len(head))
	}, false)
}

// DeriveSum returns the CRC-32C of whole, if whole[start:] is a valid batch. It does not read the records. So
// the result does not match records that have changed since the batch was checked.
func DeriveSum(whole []byte, start int) uint32 {
	if len(whole)-start < headerSize {
		return Sum(whole)
	}
	head := whole[:start+atAttributes]
	return crc.Join(Sum(head), order.Uint32(whole[start+atCRC:]), len(whole)-len(head))
}
