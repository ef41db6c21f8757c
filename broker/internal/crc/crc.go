// Package crc computes the CRC-32C of joined bytes from the CRCs of their parts. So a node reads a batch
// once, and derives the checksums of the messages and files that contain it.
package crc

import "hash/crc32"

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Sum returns the CRC of the joined pieces.
func Sum(pieces ...[]byte) (sum uint32) {
	for _, b := range pieces {
		sum = Update(sum, b)
	}
	return sum
}

// Update extends a CRC over further bytes.
func Update(sum uint32, b []byte) uint32 { return crc32.Update(sum, castagnoli, b) }

// Join returns the CRC of a head and a body from the CRC of each. The body has less than 4 GiB. A CRC is a
// polynomial modulo the generator, and it is linear:
//
//	crc(head + body) = crc(head) * x^(8*len(body)) xor crc(body)
func Join(head, body uint32, bodyBytes int) uint32 {
	for digit := 0; bodyBytes > 0; digit, bodyBytes = digit+1, bodyBytes>>8 {
		head = multiply(powers[digit][byte(bodyBytes)], head)
	}
	return head ^ body
}

// Cut is the inverse of Join: it returns the CRC of the body.
func Cut(head, whole uint32, bodyBytes int) uint32 { return Join(head, whole, bodyBytes) }

// one is x^0. Lower bits stand for higher powers.
const one uint32 = 1 << 31

// powers[d][n] is x^(8 * n * 256^d).
var powers = func() (p [4][256]uint32) {
	step := one >> 8
	for d := range p {
		power := one
		for n := range p[d] {
			p[d][n], power = power, multiply(power, step)
		}
		step = power
	}
	return p
}()

// multiply returns a*b modulo the generator.
func multiply(a, b uint32) (product uint32) {
	for ; a != 0; a <<= 1 {
		product ^= b & -(a >> 31)
		b = b>>1 ^ crc32.Castagnoli&-(b&1) // b*x
	}
	return product
}
