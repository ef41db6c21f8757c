// Package access decides who may do what. It has users with their stored credentials, ACLs, and the
// permissions that each request needs.
//
// ACLs work as in Kafka. An ACL allows or denies a principal an operation on the resources that
// match a pattern. What no ACL allows is denied. A denial overrides every permission.
//
// The package has only pure functions. The state of the cluster is in package meta, and package
// session applies these functions to the requests of clients.
//
// This package is not a stable API.
package access
