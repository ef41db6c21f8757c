// Package registry is the state machine of the schema registry. It owns subjects, versions, ids,
// configs and modes. It never reads or writes the topic that holds them, and is not a stable API.
//
// [State.Apply] is the only way to change a state. A method such as [State.Register] only decides: it
// returns its answer and some records. The caller appends those as one batch, provided that the topic
// has not grown in the meantime, and applies them like any others.
//
// # Records
//
// The topic is compacted, and has one partition. Keys and values are JSON, as Confluent's registry
// writes them. A null or empty value is a tombstone.
//
//	{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}
//	    {"subject":"s","version":1,"id":7,"schemaType":"JSON","references":[...],
//	     "metadata":{...},"ruleSet":{...},"schema":"...","deleted":false}
//	    One version. The members from schemaType to ruleSet are optional, and so is "guid".
//	    A soft deletion sets "deleted", and a permanent deletion is a tombstone.
//	{"keytype":"DELETE_SUBJECT","subject":"s","magic":0}
//	    {"subject":"s","version":3}
//	    Soft-deletes the versions up to 3 that earlier records have added.
//	{"keytype":"CONFIG","subject":"s","magic":0}
//	    {"compatibilityLevel":"FULL","normalize":true}
//	{"keytype":"MODE","subject":"s","magic":0}
//	    {"mode":"IMPORT"}
//	    In both keys, the subject null stands for the whole registry.
//	{"keytype":"CLEAR_SUBJECT","subject":"s","magic":0}
//	    {"subject":"s"}
//	    Forgets the soft-deleted versions of one subject, or of all. We never write it, because
//	    compaction can bring those versions back.
//	{"keytype":"NOOP","subject":"__reprise_highest_id","magic":0}
//	    {"id":7}
//	    The highest id ever given. It precedes the tombstones of versions, after which compaction
//	    may remove every other trace of that id. Other registries skip all NOOP records.
//
// Other NOOP records and CONTEXT records mean nothing here. The rest is skipped and counted: unknown
// keys, malformed records, and subjects in a context, whose ids would collide with ours.
//
// Compaction compares the bytes of keys, and other registries spell the same key differently. Karapace
// has ordered the members otherwise, and Redpanda adds "seq" and "node". So a deletion writes a
// tombstone for each spelling that the topic holds.
package registry
