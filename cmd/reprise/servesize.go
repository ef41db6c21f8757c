package main

import (
	"net"
	"slices"
	"strings"
)

// intendedSize returns --cluster-size, or the number of nodes that --init and --join imply. It returns 0 if the
// flags say nothing about the size.
func (f *serveFlags) intendedSize() int {
	nodes := slices.Compact(slices.Sorted(slices.Values(f.join)))
	// A single address may be that of a load balancer, or of a service with any number of nodes.
	if f.clusterSize > 0 || !f.init || len(nodes) < 2 {
		return f.clusterSize
	}
	for _, own := range slices.Concat(f.advertise, f.listen) {
		if !isWildcard(own) && slices.ContainsFunc(nodes, func(listed string) bool { return mayBeSame(listed, own) }) {
			return len(nodes)
		}
	}
	return len(nodes) + 1
}

// mayBeSame reports whether two addresses may lead to one node, as far as their spelling tells.
func mayBeSame(a, b string) bool {
	hostA, portA, _ := net.SplitHostPort(a)
	hostB, portB, _ := net.SplitHostPort(b)
	ipA, ipB := net.ParseIP(hostA), net.ParseIP(hostB)
	switch {
	case portA != portB:
		return false
	case ipA != nil && ipB != nil:
		return ipA.Equal(ipB)
	case ipA != nil || ipB != nil:
		return true
	}
	shortA, _, _ := strings.Cut(hostA, ".")
	shortB, _, _ := strings.Cut(hostB, ".")
	return strings.EqualFold(shortA, shortB)
}
