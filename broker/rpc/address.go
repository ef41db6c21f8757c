package rpc

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// examplePort is the port in the addresses that error messages suggest. It is the usual port of
// Kafka.
const examplePort = "9092"

// CheckAddress returns an error if an address does not have the form HOST:PORT. The error says what
// to write instead. The host is not looked up.
func CheckAddress(address string) error {
	if why := wrongAddress(address); why != "" {
		return fmt.Errorf("%q is no HOST:PORT: %s", address, why)
	}
	return nil
}

// wrongAddress describes what is wrong with an address. It returns "" if the address can be valid.
func wrongAddress(address string) string {
	_, rest, isURL := strings.Cut(address, "://")
	host, port, err := net.SplitHostPort(address)
	switch {
	case address == "":
		return "it is empty"
	case strings.ContainsAny(address, ",; "):
		return "it looks like a list; give each address by itself, or on a command line with commas between them"
	case !utf8.ValidString(address) || strings.ContainsFunc(address, unicode.IsSpace):
		return "it has a line break, or bytes that are no text"
	case isURL:
		host, _, _ = strings.Cut(rest, "/")
		return "it is a URL" + exampleHint(host)
	case strings.Contains(address, "/"):
		return "it has a path; leave out what follows the port"
	case err != nil && strings.Count(address, ":") > 1:
		return wrongColons(address)
	case err != nil || port == "":
		return "it has no port" + exampleHint(address)
	}
	// A port may also be the name of a service, such as "http".
	if _, err := net.LookupPort("tcp", port); err != nil {
		return fmt.Sprintf("there is no port %q%s", port, exampleHint(host))
	}
	return ""
}

// exampleHint returns the end of an error message, such as "; write for example localhost:9092".
// host is the usable part of the user's input. A bare number is taken for a port on localhost.
func exampleHint(host string) string {
	host = strings.TrimSuffix(host, ":")
	if _, err := strconv.ParseUint(host, 10, 16); err == nil {
		host = "localhost:" + host
	}
	if _, _, err := net.SplitHostPort(host); err != nil {
		host += ":" + examplePort
	}
	if strings.HasPrefix(host, ":") {
		return ""
	}
	return "; write for example " + host
}

// wrongColons says what is wrong with an address that has too many colons. Usually it is an IPv6
// address without brackets.
func wrongColons(address string) string {
	last := strings.LastIndex(address, ":")
	host, port := address[:last], address[last+1:]
	if !isIP(host) {
		host, port = strings.Trim(address, "[]"), examplePort
	}
	if !isIP(host) {
		return "it has too many colons"
	}
	return "an IPv6 address stands in brackets; write for example " + net.JoinHostPort(host, port)
}

func isIP(host string) bool {
	_, err := netip.ParseAddr(host)
	return err == nil
}
