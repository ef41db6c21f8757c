package kafkaenv

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// plaintext is the only security protocol that is served.
const plaintext = "PLAINTEXT"

// protocols are Kafka's security protocols.
var protocols = []string{plaintext, "SSL", "SASL_PLAINTEXT", "SASL_SSL"}

// securityConfig matches the configs that ask for an authorizer, or supply what only TLS or SASL needs. They
// may have a prefix, such as listener.name.external. Configs that merely tune TLS or SASL do not match.
var securityConfig = regexp.MustCompile(`(^|\.)(authorizer\.class\.name|sasl\.enabled\.mechanisms|sasl\.jaas\.config|` +
	`ssl\.client\.auth|ssl\.(key|trust)store\.(location|filename|key|certificates))$`)

// refuseSecurity returns an error if a config other than the listeners asks for security.
func (c *configs) refuseSecurity() error {
	for _, name := range slices.Sorted(maps.Keys(c.left)) {
		given := c.left[name]
		isOff := given.value == "" || strings.EqualFold(given.value, "none")
		if !isOff && securityConfig.MatchString(name) {
			return given.unsecured("this")
		}
	}
	between := c.take("security.inter.broker.protocol")
	if between.value != "" && !strings.EqualFold(between.value, plaintext) {
		return between.unsecured(between.value)
	}
	// apache/kafka does not know Bitnami's names either. But the listeners that they hide may ask for security.
	for _, name := range []string{"listeners", "advertised.listeners"} {
		bitnami := c.left["cfg."+name]
		if bitnami.value != "" && c.left[name].value == "" {
			return bitnami.errorf("this image takes the variables of apache/kafka, and not Bitnami's; remove CFG_ from all names")
		}
	}
	return nil
}

// unsecured returns the error for a config that asks for security.
func (c config) unsecured(what string) error {
	return c.errorf("%s asks for security, but the development image has no TLS, SASL or ACLs, and does not start without what was asked for; "+
		"use only PLAINTEXT listeners and remove such variables, or run 'reprise serve' with --tls-cert or --auth", what)
}

// protocolMap is Kafka's listener.security.protocol.map.
type protocolMap struct {
	config
	byListener map[string]string
}

func readProtocols(c *configs, controllers []string) (protocolMap, error) {
	m := protocolMap{config: c.take("listener.security.protocol.map"), byListener: map[string]string{}}
	for _, entry := range m.list() {
		name, protocol, _ := strings.Cut(strings.ToUpper(entry), ":")
		name = strings.TrimSpace(name)
		protocol = strings.TrimSpace(protocol)
		if !slices.Contains(protocols, protocol) {
			return m, m.errorf("%q is no NAME:PROTOCOL; the protocols are %s", entry, strings.Join(protocols, ", "))
		}
		if m.byListener[name] != "" {
			return m, m.errorf("listener %s is named twice", name)
		}
		m.byListener[name] = protocol
	}
	for _, name := range slices.Concat(protocols, controllers) {
		switch {
		case m.byListener[name] != "":
		case slices.Contains(protocols, name):
			m.byListener[name] = name
		default:
			m.byListener[name] = plaintext
		}
	}
	return m, nil
}

// check returns an error unless a listener, which a config names, is meant to be plain text.
func (m protocolMap) check(listener string, in config) error {
	switch protocol := m.byListener[listener]; protocol {
	case plaintext:
		return nil
	case "":
		return in.errorf("listener %s has no security protocol; add %[1]s:PLAINTEXT to %s", listener, m.source)
	case listener:
		return in.unsecured("listener " + listener)
	default:
		return m.unsecured(listener + ":" + protocol)
	}
}
