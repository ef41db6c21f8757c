package kafka

import (
	"maps"
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// softwareName is the form of a client's name and version (KIP-511).
var softwareName = regexp.MustCompile(`^[[:alnum:]]([[:alnum:].-]*[[:alnum:]])?$`)

var librdkafkaName = regexp.MustCompile(`rdkafka|^confluent-kafka`)

// apiVersions lists what is served. From version 5 on, a client may say which node it expects.
func apiVersions(x *exchange, q *kmsg.ApiVersionsRequest, out *kmsg.ApiVersionsResponse) {
	level := x.conn.cfg.Level()
	switch {
	case !served[kmsg.ApiVersions].has(q.Version):
		// Every client can read version 0, and then asks again in a version that the answer names.
		out.Version, out.ErrorCode, out.ApiKeys = 0, codeUnsupportedVersion, advertise(level, kmsg.ApiVersions)
		return
	case q.Version >= 3 && !(softwareName.MatchString(q.ClientSoftwareName) && softwareName.MatchString(q.ClientSoftwareVersion)),
		(q.ClusterID == nil) != (q.NodeID == -1):
		out.ErrorCode = codeInvalidRequest
		return
	case level < api.KafkaLevel && x.awaitStart(func() { apiVersions(x, q, out) }):
		return // the features depend on the level, and a login needs the users
	}
	x.conn.librdkafka = librdkafkaName.MatchString(q.ClientSoftwareName)
	x.conn.oldVersions = isBelow(level, api.TransactionLevel)
	out.ApiKeys = advertise(level, slices.Sorted(maps.Keys(served))...)
	addFeatures(level, out)
	if q.Version < 4 {
		out.SupportedFeatures = nil // older clients fail on a range that begins at 0 (KAFKA-17011)
	}
	if q.ClusterID == nil || x.conn.cfg.LoginRequired {
		return
	}
	// A node that cannot tell who it is answers all the same. To clients, a connection that ends here
	// means a mistake about TLS, or a broker of an old version.
	x.askStarted(&api.MetadataRequest{OnlyNamed: true}, func(r *api.Response) {
		if m := r.GetMetadata(); m != nil && (m.ClusterId != *q.ClusterID || brokerIDsOf(m).of(m.NodeId) != q.NodeID) {
			*out = kmsg.ApiVersionsResponse{Version: q.Version, ErrorCode: codeRebootstrapRequired, FinalizedFeaturesEpoch: -1}
		}
	})
}

func addFeatures(level api.Level, out *kmsg.ApiVersionsResponse) {
	add := func(name string, version int16, from api.Level) {
		if level >= from {
			out.SupportedFeatures = append(out.SupportedFeatures, kmsg.ApiVersionsResponseSupportedFeature{Name: name, MaxVersion: version})
			out.FinalizedFeatures = append(out.FinalizedFeatures, kmsg.ApiVersionsResponseFinalizedFeature{Name: name, MinVersionLevel: version, MaxVersionLevel: version})
			out.FinalizedFeaturesEpoch = int64(level)
		}
	}
	add("transaction.version", 2, api.TransactionLevel)
	add("group.version", 1, api.ShareLevel) // KIP-848 is older, but nodes of those releases do not name it
	if level >= api.ProductionLevel {
		add("share.version", 2, api.ProductionLevel) // with dead letters
	} else {
		add("share.version", 1, api.ShareLevel)
	}
}

// isBelow reports whether a cluster serves Kafka's protocol without what a level brings. A node that knows
// an even lower level serves no client yet. It has probably just started, and must not make a client fall
// back to old versions.
func isBelow(level, needed api.Level) bool { return api.KafkaLevel <= level && level < needed }

func advertise(level api.Level, keys ...kmsg.Key) (list []kmsg.ApiVersionsResponseApiKey) {
	for _, key := range keys {
		s := served[key]
		if key == kmsg.Produce {
			s.lowest = 0 // as Kafka does, because librdkafka before 2.11.1 would not compress otherwise
		}
		if highest, ok := beforeShares[key]; ok && isBelow(level, api.ShareLevel) {
			s.highest = highest
		}
		if highest, ok := beforeTransactions[key]; ok && isBelow(level, api.TransactionLevel) {
			s.highest = highest
		}
		if s.highest >= 0 {
			list = append(list, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MinVersion: s.lowest, MaxVersion: s.highest})
		}
	}
	return list
}
