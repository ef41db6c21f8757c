// Package kafka is the gateway for Kafka's protocol. A Conn is the state machine of one connection:
// frames and api.Responses go in, frames and api.Requests come out. It has no goroutine, socket or
// clock, so real nodes and the simulator run the same code.
//
// The gateway only translates. It keeps nothing that outlives a connection, and checks no
// permissions: its api.Requests reach the local node like those of any client.
//
// Each request has a file that begins with its key, a row in served.go and a row in layouts.go.
// The row in served.go names its tariff, by which cost.go charges it for the memory of its answer.
// Package kmsg encodes and decodes the bodies. The frames around them are, in big-endian numbers:
//
//	request   size 4 | key 2 | version 2 | correlation id 4 | length 2, client id | tags | body
//	response  size 4 |                     correlation id 4 |                       tags | body
//
// The size counts what follows it. Only flexible versions have tags. After a SaslHandshake of
// version 0, the messages of the login have only a size before them.
package kafka
