package supervisor

import (
	"path/filepath"
	"slices"
)

// stopSignals are the programs that understand SIGTERM otherwise, by their names.
var stopSignals = map[string]string{
	"postgres":   "SIGINT", // at SIGTERM it waits until every session has ended
	"postmaster": "SIGINT",
	"pgbouncer":  "SIGINT", // the same, from version 1.23 on
	"uwsgi":      "SIGINT", // at SIGTERM it starts anew
}

// launchers become the program that stands behind them.
var launchers = []string{
	"chroot", "chrt", "env", "gosu", "ionice", "nice", "nohup", "numactl", "runuser", "setpriv", "stdbuf", "su-exec", "taskset",
}

// StopSignalOf returns the signal that asks a known program for a quick and clean end, and usual for any other program.
func StopSignalOf(command []string, usual string) string {
	for i, word := range command {
		name := filepath.Base(word)
		if signal, known := stopSignals[name]; known {
			return signal
		}
		if i == 0 && !slices.Contains(launchers, name) {
			break
		}
	}
	return usual
}
