package api

// DeadLetterTopicConfig is the config by which a share group names its dead-letter topic.
const DeadLetterTopicConfig = "errors.deadletterqueue.topic.name"

// The headers of a dead letter, in their order. Their names are Kafka's, and their values are text.
const (
	// DeadLetterTopicHeader, DeadLetterPartitionHeader and DeadLetterOffsetHeader locate the source record.
	DeadLetterTopicHeader     = "__dlq.errors.topic"
	DeadLetterPartitionHeader = "__dlq.errors.partition"
	DeadLetterOffsetHeader    = "__dlq.errors.offset"
	// DeadLetterGroupHeader names the share group that has given the record up.
	DeadLetterGroupHeader = "__dlq.errors.group"
	// DeadLetterDeliveriesHeader says how often the record was delivered.
	DeadLetterDeliveriesHeader = "__dlq.errors.delivery.count"
	// DeadLetterMessageHeader is DeadLetterRejected or DeadLetterExhausted.
	DeadLetterMessageHeader = "__dlq.errors.message"
)

// The reasons for a dead letter, in Kafka's words.
const (
	DeadLetterRejected  = "Offset rejected by client."
	DeadLetterExhausted = "Offset delivery count exceeded the threshold."
)
