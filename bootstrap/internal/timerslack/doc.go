// Package timerslack lets the timers of a node be a millisecond late, which makes its system calls cheaper.
//
// While any goroutine runs or is in a system call, a thread of Go's runtime wakes up every 20 µs plus the timer slack of Linux. In a process
// that mostly waits for short syncs and answers, those wake-ups take a third of the processor time.
package timerslack
