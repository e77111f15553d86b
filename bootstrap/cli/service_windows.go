package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/understudy-ha/understudy/bootstrap/cli/winservice"
	"github.com/understudy-ha/understudy/bootstrap/config"
	"github.com/understudy-ha/understudy/bootstrap/management"
	"github.com/understudy-ha/understudy/bootstrap/node"
	"github.com/understudy-ha/understudy/internal/osfile"
)

// systemCommands are the commands that only this system has.
func (p Process) systemCommands(args Args) []*cobra.Command {
	service := &cobra.Command{
		Use: "service", Short: "run the node as a Windows service", Args: argsExactly(0),
		RunE: func(*cobra.Command, []string) error {
			return usageError{errors.New("service needs one of the commands install, start, stop and remove")}
		},
	}
	name := service.PersistentFlags().String("name", "Understudy", "the name of the service")
	control := func(use, short, done string, do func(context.Context, string) error) *cobra.Command {
		return &cobra.Command{Use: use, Short: short, Args: argsExactly(0), RunE: func(cmd *cobra.Command, _ []string) error {
			if err := do(cmd.Context(), *name); err != nil {
				return err
			}
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "service %s %s\n", *name, done)
			return err
		}}
	}
	service.AddCommand(
		control("install", "register the node of this folder, with the given -D and -cp options", "is installed",
			func(_ context.Context, name string) error { return installService(name, args) }),
		control("start", "start the service, and wait until its node is up", "is running", winservice.Start),
		control("stop", "stop the node cleanly, and wait for that", "has stopped", winservice.Stop),
		control("remove", "stop the service and delete it; no file is removed", "is removed", winservice.Remove),
		&cobra.Command{Use: "run FOLDER", Hidden: true, Args: argsExactly(1), RunE: func(cmd *cobra.Command, folder []string) error {
			return p.runService(cmd.Context(), *name, folder[0], args)
		}},
	)
	return []*cobra.Command{service}
}

// installService records the working folder and the options that select the node, because a service starts in the system folder.
func installService(name string, args Args) error {
	if _, _, err := config.Load(loadOptions(args)); err != nil {
		return usageError{err}
	}
	folder, err := os.Getwd()
	if err != nil {
		return err
	}
	words := []string{"service", "run", "--name", name, folder}
	for _, define := range args.Defines {
		words = append(words, "-D"+define.Key+"="+define.Value)
	}
	if len(args.Search) > 0 {
		words = append(words, "-cp", strings.Join(args.Search, string(filepath.ListSeparator)))
	}
	return winservice.Install(name, words)
}

func (p Process) runService(ctx context.Context, name, folder string, args Args) error {
	var cfg *config.Config
	failure := os.Chdir(folder)
	if failure == nil {
		cfg, _, failure = config.Load(loadOptions(args))
	}
	return winservice.Run(ctx, name, winservice.Node{
		Run: func(ctx context.Context, log *winservice.Log) error {
			if failure != nil {
				return usageError{failure}
			}
			if err := osfile.MkdirPrivate(cfg.DataDir); err != nil {
				return fmt.Errorf("data.dir: %w", err)
			}
			if err := log.Open(filepath.Join(cfg.DataDir, "service.log")); err != nil {
				return err
			}
			p.Stdout, p.Stderr = io.Discard, log
			return node.Run(ctx, p.nodeOptions(args))
		},
		Up: func() bool {
			if failure != nil {
				return false
			}
			conn, err := management.Dial(node.ControlSocket(cfg.DataDir))
			return err == nil && conn.Close() == nil
		},
		Permanent: isUsage,
	})
}
