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
	switch {
	case !served[kmsg.ApiVersions].has(q.Version):
		// Every client can read version 0, and then asks again in a version that the answer names.
		out.Version, out.ErrorCode, out.ApiKeys = 0, codeUnsupportedVersion, x.conn.advertise(kmsg.ApiVersions)
		return
	case q.Version >= 3 && !(softwareName.MatchString(q.ClientSoftwareName) && softwareName.MatchString(q.ClientSoftwareVersion)),
		(q.ClusterID == nil) != (q.NodeID == -1):
		out.ErrorCode = codeInvalidRequest
		return
	case x.conn.cfg.Level() < api.KafkaLevel && x.awaitStart(func() { apiVersions(x, q, out) }):
		return // the features depend on the level, and a login needs the users
	}
	x.conn.librdkafka = librdkafkaName.MatchString(q.ClientSoftwareName)
	x.conn.oldVersions = x.conn.lacksTransactions()
	out.ApiKeys = x.conn.advertise(slices.Sorted(maps.Keys(served))...)
	if level := x.conn.cfg.Level(); level >= api.TransactionLevel && !x.conn.oldVersions {
		const feature, version = "transaction.version", 2
		out.SupportedFeatures = []kmsg.ApiVersionsResponseSupportedFeature{{Name: feature, MaxVersion: version}}
		out.FinalizedFeatures = []kmsg.ApiVersionsResponseFinalizedFeature{{Name: feature, MinVersionLevel: version, MaxVersionLevel: version}}
		out.FinalizedFeaturesEpoch = int64(level)
	}
	if q.Version < 4 {
		out.SupportedFeatures = nil // older clients fail on a range that begins at 0 (KAFKA-17011)
	}
	if q.ClusterID == nil || x.conn.cfg.LoginRequired {
		return
	}
	// A node that cannot tell who it is answers all the same. To clients, a connection that ends here
	// means a mistake about TLS, or a broker of an old version.
	x.askStarted(&api.MetadataRequest{OnlyNamed: true}, func(r *api.Response) {
		if m := r.GetMetadata(); m != nil && (m.ClusterId != *q.ClusterID || m.NodeId != uint64(q.NodeID)) {
			*out = kmsg.ApiVersionsResponse{Version: q.Version, ErrorCode: codeRebootstrapRequired, FinalizedFeaturesEpoch: -1}
		}
	})
}

func (c *Conn) advertise(keys ...kmsg.Key) (list []kmsg.ApiVersionsResponseApiKey) {
	for _, key := range keys {
		s := served[key]
		if key == kmsg.Produce {
			s.lowest = 0 // as Kafka does, because librdkafka before 2.11.1 would not compress otherwise
		}
		if highest, ok := beforeTransactions[key]; ok && c.oldVersions {
			s.highest = highest
		}
		if s.highest >= 0 {
			list = append(list, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MinVersion: s.lowest, MaxVersion: s.highest})
		}
	}
	return list
}
