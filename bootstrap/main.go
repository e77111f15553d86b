// Bootstrap runs one node: it loads the plugins that the properties name, waits at the gate until this node is
// promoted, and then runs the adapter. See README.md in this folder.
package main

import (
	"cmp"
	"context"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"syscall"
	"time"
	_ "time/tzdata" // Time zones also where the system has none: slim containers, Windows.

	"github.com/understudy-ha/understudy/bootstrap/builtin"
	"github.com/understudy-ha/understudy/bootstrap/cli"
)

// version is set by the linker when make builds the program.
var version string

// echo is how long after an order to stop another one is still the same. GNU timeout gives it to the process and to its group, and so does a
// shell that passes on what the terminal has sent to all.
const echo = 500 * time.Millisecond

func main() {
	version := cmp.Or(version, cli.BuildVersion())
	if builtin.Main(os.Args[1:], version) {
		return
	}
	if runtime.GOOS != "windows" {
		// Go ends a crash with exit code 2, which here means a wrong configuration, so that systemd would not restart the node. With this level a
		// panic, a fatal error and the watchdog's SIGABRT end the process by SIGABRT instead.
		debug.SetTraceback("crash")
	}
	signalled, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	ctx, cancel := context.WithCancelCause(context.Background())
	go func() {
		<-signalled.Done()
		cancel(context.Cause(signalled))
		time.Sleep(echo)
		stop() // from here on a second signal ends the process at once
	}()
	os.Exit(cli.Main(ctx, cli.Process{
		Args: os.Args[1:], Env: os.LookupEnv, Stdout: os.Stdout, Stderr: os.Stderr, Version: version, BuiltIn: builtin.Names(),
		Name: name(),
	}))
}

// packagedName is what packages call this program.
const packagedName = "understudy"

// name is what the user has typed to start this program. Files of other names, such as bootstrap-2.1, are bootstrap.
func name() string {
	if strings.TrimSuffix(filepath.Base(os.Args[0]), ".exe") == packagedName {
		return packagedName
	}
	return "" // the default
}
