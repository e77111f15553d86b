// Package cli is the command line of bootstrap: it reads the arguments, starts a node, and has the subcommands that ask a running one.
package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/understudy-ha/understudy/bootstrap/config"
	"github.com/understudy-ha/understudy/bootstrap/internal/timerslack"
	"github.com/understudy-ha/understudy/bootstrap/node"
	"github.com/understudy-ha/understudy/bootstrap/role/supervisor"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Exit codes.
const (
	exitOK    = 0
	exitError = 1
	// exitUsage: the command line or the configuration is wrong; nothing has been started.
	exitUsage = 2
)

// usageError is a fault of the command line or the configuration.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

// Process is what the operating system gives.
type Process struct {
	Args           []string
	Env            func(key string) (string, bool)
	Stdout, Stderr io.Writer
	Version        string
	// Name is what the program is called here: understudy in a package, else bootstrap, which is the default.
	Name string
	// BuiltIn names the plugins that this program carries.
	BuiltIn []string
}

// Main runs the command line until it is done or ctx ends, which is a clean stop, and returns the exit code.
func Main(ctx context.Context, p Process) int {
	if len(p.Args) > 0 && p.Args[0] == supervisor.ShimArgument {
		return supervisor.ShimMain() //nolint:contextcheck // a shim ends with its host, not with a signal
	}
	p.Name = cmp.Or(p.Name, programName)
	err := p.dispatch(ctx)
	if err == nil {
		return exitOK
	}
	if status, is := errors.AsType[exitStatus](err); is {
		return int(status)
	}
	fmt.Fprintf(p.Stderr, "%s: %s\n", p.Name, p.named(indent(err)))
	if isUsage(err) {
		return exitUsage
	}
	return exitError
}

// isUsage reports whether the command line or the configuration is wrong.
func isUsage(err error) bool {
	return errors.As(err, new(usageError)) || errors.As(err, new(node.ConfigurationError))
}

// indent sets the lines of a joined error below each other. What they quote of messages stays text.
func indent(err error) string {
	return strings.ReplaceAll(visible(strings.TrimSpace(err.Error()), "\n\t"), "\n", "\n  ")
}

func (p Process) dispatch(ctx context.Context) error {
	if len(p.Args) > 0 && isCompletion(p.Args[0]) {
		return p.complete(ctx)
	}
	toolOptions, _ := p.Env(ToolOptions)
	args, err := Parse(p.Args, toolOptions)
	switch {
	case err != nil && len(p.Args) > 0 && p.Args[0] == healthCommand:
		return p.unknownHealth(err)
	case err != nil:
		return usageError{err}
	case args.Version:
		return p.printVersion()
	case args.Help:
		return p.help(args, nil) //nolint:contextcheck // no command is run
	case args.Command == helpCommand:
		return p.help(args, args.Rest) //nolint:contextcheck // no command is run
	case args.Offline && (!args.ConfigCheck || args.Command != ""):
		return usageError{errors.New("-offline belongs to the check: bootstrap -configcheck -offline")}
	case args.PluginDebug != "":
		return p.pluginDebug(args)
	case args.Command == healthCommand:
		return p.unknownHealth(p.subcommand(ctx, args))
	case args.Command != "":
		return p.subcommand(ctx, args)
	}
	if args.Offline {
		return node.CheckOffline(ctx, p.nodeOptions(args))
	}
	if args.ConfigCheck {
		return node.Check(ctx, p.nodeOptions(args))
	}
	timerslack.Coarsen()
	return node.Run(ctx, p.nodeOptions(args))
}

func (p Process) nodeOptions(args Args) node.Options {
	return node.Options{
		Config: loadOptions(args), Agents: args.Agents, MemoryLimit: args.MemoryLimit, Warnings: args.Warnings,
		BuiltIn: p.BuiltIn, Version: p.Version, Env: p.Env, Stdout: p.Stdout, Stderr: p.Stderr,
	}
}

// subcommand asks a running node.
func (p Process) subcommand(ctx context.Context, args Args) error {
	root := p.commandTree(args) //nolint:contextcheck // commands get ctx from ExecuteContext
	root.SetArgs(append([]string{args.Command}, args.Rest...))
	if cmd, _, err := root.Find([]string{args.Command}); err != nil || cmd == root {
		return unknownCommand(root, args.Command)
	}
	return root.ExecuteContext(ctx)
}

// unknownCommand is the error for a name that is none of the program's commands.
func unknownCommand(root *cobra.Command, name string) error {
	var names []string
	for _, c := range root.Commands() {
		names = append(names, c.Name())
	}
	return usageError{fmt.Errorf("unknown command %q; there are: %s\n%s", name, strings.Join(names, ", "), Usage)}
}

// commandTree is the program with all its subcommands, for the node that args mean. Help, manual pages and completions are made from it.
func (p Process) commandTree(args Args) *cobra.Command {
	dataDir := func() (string, error) {
		// A node that runs can be asked although there are faults elsewhere in the configuration.
		cfg, _, err := config.Load(loadOptions(args))
		if cfg.DataDir == "" {
			return "", err
		}
		return cfg.DataDir, nil
	}
	adapterFile := func() (string, error) {
		cfg, _, err := config.Load(loadOptions(args))
		if cfg.AdapterFile == "" {
			return "", cmp.Or(err, errors.New("this node has no adapter file; name a file"))
		}
		return cfg.AdapterFile, nil
	}
	withComponents := func(ctx context.Context, use func(*component.Registry) error) error {
		return node.WithComponents(ctx, node.Options{Config: loadOptions(args), BuiltIn: p.BuiltIn, Env: p.Env}, use)
	}
	anyNode := target{dataDir: dataDir, own: p.nodeOptions(args)}
	root := p.newRoot()
	addGroup(root, "Commands for a running node (of the same data.dir; -D and -cp as above)",
		newStatusCommand(anyNode), newHealthCommand(anyNode), newHandoverCommand(dataDir), newPauseCommand(dataDir), newResumeCommand(dataDir),
		newBackupCommand(dataDir), newAuditCommand(dataDir), newAcceptLossCommand(dataDir), newProgramCommand(dataDir), newCounterCommand(dataDir),
		newMembersCommand(dataDir), newTakeoversCommand(dataDir), newHistoryCommand(dataDir), newFailedCommand(dataDir), newInflightCommand(dataDir), newWorkflowCommand(dataDir),
		newDeployCommand(anyNode), newReloadCommand(dataDir), newProfileCommand(dataDir), newWatchCommand(dataDir, loadOptions(args)),
		newAspectsCommand(dataDir), newPluginsCommand(anyNode))
	addGroup(root, "Commands that need no node",
		newInitCommand(), newRestoreCommand(loadOptions(args)), newImportCommand(args.Defines), newKeygenCommand(dataDir),
		newComponentsCommand(withComponents),
		newTryCommand(p.nodeOptions(args), adapterFile, dataDir), newTestCommand(p.nodeOptions(args), adapterFile, withComponents),
		newTestConnectionCommand(node.Options{Config: loadOptions(args), BuiltIn: p.BuiltIn, Env: p.Env}, dataDir),
		newNotifyCommand(loadOptions(args)), p.newCompletionCommand(), p.newManualCommand(), p.newPodLabelCommand(), p.newVersionCommand())
	if commands := p.systemCommands(args); len(commands) > 0 {
		addGroup(root, "Commands for this operating system", commands...)
	}
	completeArguments(root, dataDir)
	completeFlags(root)
	p.nameCommands(root)
	return root
}

func loadOptions(args Args) config.Options {
	return config.Options{File: args.File, Search: args.Search, Defines: args.Defines, Factories: args.Factories, Witness: args.Witness, Program: args.Program}
}
