// Package simulation has no code but tests. They run the whole engine on random workflows, in virtual time, with the real ledger, codec,
// routers and failed-message stores, and a model of sources, services and receivers. A crash, a failure or an operator's action is possible
// at every call. The invariants are in writes_test.go and check_test.go, and excuses_test.go lists every deviation that they accept.
// queues_test.go does the same for workflows that a queue connects.
//
//	go test ./bootstrap/adapter/simulation -run Simulation -v -schedules=100000
//	go test ./bootstrap/adapter/simulation -run Simulation -v -seed=7 -log
//	go test ./bootstrap/adapter/simulation -run Simulation -log -traces=/tmp/before
//
// TestSimulationOfKeys gives the same plans order-by; keys_test.go has its invariant. TestSimulationOfQuickCalls has backlogs whose services
// run ahead, and TestSimulationOfRuns backlogs in runs. TestRunsChangeNoResult compares a plan with runs and without.
// TestNumbersAddUp compares the counts of messages with the history.
//
// The seed decides the plan, the faults, the latencies and the order of the calls. Add a plan that has shown a fault to
// testdata/plans.yaml.
//
// To show that a change keeps the behaviour, write the traces before and after it, and compare the folders. On a busy machine Go may preempt
// a goroutine and so change a run; repeat the seeds that differ.
package simulation
