package loader

import (
	"log/slog"
	"os"
	"os/exec"
)

func startGuard(*exec.Cmd, *Linger, *slog.Logger) (wait func(), inherited []*os.File) {
	return func() {}, nil
}
