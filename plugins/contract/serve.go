package contract

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/go-plugin"
)

// Serve is the body of a plugin's main: contract.Serve(MyAgent{}), or contract.Serve(contract.Plugin{...}) for what has
// more than an agent. It does not return until the host has ended the plugin; when the
// host dies it ends the process. Nothing may be printed to standard output before the call: the first line
// there is the handshake. After it, os.Stdout and os.Stderr reach the host's log.
func Serve(what Servable) {
	p := asPlugin(what)
	handshake := Handshake()
	debug := os.Getenv(EnvDebug) == "1"
	if !debug && os.Getenv(handshake.MagicCookieKey) != handshake.MagicCookieValue {
		fmt.Fprint(stderr, byHand(p))
		os.Exit(1)
	}
	set, err := p.Set()
	if err != nil {
		fmt.Fprintln(stderr, err)
		os.Exit(1)
	}

	config := &plugin.ServeConfig{
		HandshakeConfig:  handshake,
		VersionedPlugins: set,
		GRPCServer:       NewGRPCServer,
		Logger: hclog.New(&hclog.LoggerOptions{
			Name: p.Name, Level: hclog.Warn, Output: stderr, JSONFormat: true,
		}),
	}
	if debug {
		serveDebug(p, config)
		return
	}

	// A service manager signals every process of the group, and a terminal does too. The host then stops its
	// work in order and needs its plugins for that, so only the host ends them.
	signal.Ignore(os.Interrupt, syscall.SIGTERM)
	if err := identify(config); err != nil {
		fmt.Fprintln(stderr, err)
		os.Exit(1)
	}
	go exitWithParent(p, NewLogger(p.Name, nil))
	time.AfterFunc(warmAfter, Warm)

	plugin.Serve(config)
}

// warmAfter is how long a plugin waits before it calls Warm. The host needs the processors at startup, and no election promotes a node
// sooner.
const warmAfter = 500 * time.Millisecond

// byHand is printed when a plugin is started from a shell.
func byHand(p Plugin) string {
	if p.Components != nil && p.Agent == nil {
		return componentsByHand(p)
	}
	return fmt.Sprintf(`%[1]s %[2]s is a plugin of Understudy (protocol version %[3]d). It cannot be started by hand.

Put it into the lib folder of a node and name it:

    profiler.plugin.factory=%[1]s      in profiler.properties, or
    bootstrap -agent:%[1]s             on the command line

The bootstrap starts it, talks to it over gRPC and ends it.
`, p.Name, p.Version, ProtocolVersion)
}

// parentPoll is how often the parent's process id is looked at when there is no pipe to wait on.
const parentPoll = time.Second

// awaitHostExit returns nil when no thread of the host runs any more. An Understudy host never closes the standard input of a running
// plugin, so only the kernel does, on any system. Under a test or a debugger, a changed parent process id signals the exit, except on
// Windows. That id changes only after all the host's files are closed, which can take 20 ms longer.
func awaitHostExit() error {
	if os.Getenv(EnvParentWatch) == "stdin" {
		_, err := io.Copy(io.Discard, os.Stdin)
		return err
	}
	for parent := os.Getppid(); os.Getppid() == parent; {
		time.Sleep(parentPoll)
	}
	return nil
}

// exitWithParent exits this process when the host has exited or crashed. An election that may linger resigns first.
func exitWithParent(p Plugin, logger *slog.Logger) {
	election, survives := p.Failover.(Survivor)
	linger, lingers := lingerFromEnvironment()
	if survives && lingers {
		signal.Ignore(syscall.SIGPIPE) // A log line would end the process once the host no longer reads them.
	}
	if err := awaitHostExit(); err == nil && survives && lingers {
		_ = linger.resign(election) // No process reads the log any more. The other nodes report the cause of the takeover.
	}
	logger.Error("the host is gone, ending")
	os.Exit(1)
}
