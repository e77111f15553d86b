//go:build !windows

package cli

import "github.com/spf13/cobra"

// systemCommands are the commands that only this system has.
func (Process) systemCommands(Args) []*cobra.Command { return nil }
