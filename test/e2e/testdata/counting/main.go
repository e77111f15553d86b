// Counting is bootstrap, which also writes the number of its allocations to the file "allocations" when it gets SIGWINCH.
package main

import (
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/understudy-ha/understudy/bootstrap/app"
)

func main() {
	requests := make(chan os.Signal, 1)
	signal.Notify(requests, syscall.SIGWINCH)
	go func() {
		for range requests {
			var stats runtime.MemStats
			runtime.ReadMemStats(&stats)
			if err := os.WriteFile("allocations", fmt.Append(nil, stats.Mallocs), 0o600); err != nil {
				panic(err)
			}
		}
	}()
	app.Run("")
}
