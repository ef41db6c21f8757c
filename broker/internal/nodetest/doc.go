// Package nodetest holds the black-box tests of package broker, and no other code. Each test starts
// simulated nodes with sim/testcluster, sends them raw requests, causes faults, and looks at the
// answers, the disks and the nodes' exported views.
//
// The files are named after the source files of package broker that they mainly test.
// cluster_test.go has the set-up that all tests share.
package nodetest
