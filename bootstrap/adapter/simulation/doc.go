// Package simulation has no code but tests. They run the whole engine on random workflows, in virtual time, against a model of everything
// around it: a mirror with the real ledger, a source, receivers and two stores. A crash, a failure or an operator's action is possible at
// every call. In the end the invariants in check_test.go must hold.
//
//	go test ./bootstrap/adapter/simulation -schedules=100000
//	go test ./bootstrap/adapter/simulation -run Simulation -seed=7 -v
//
// The seed decides the workflow, the faults and the latencies. The order of goroutines that are ready at the same instant is Go's.
package simulation
