package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/gofrs/flock"
	"github.com/google/uuid"

	"github.com/understudy-ha/understudy/bootstrap/config"
	"github.com/understudy-ha/understudy/internal/durable"
	"github.com/understudy-ha/understudy/internal/osfile"
)

// In the data folder, components keep the positions of their sources and their OAuth 2 tokens.
const positionsFolder, tokensFolder = "schedules", "oauth2"

// DataDir is a node's own folder: its id, its control socket and what its plugins keep.
type DataDir struct {
	path string
	lock *flock.Flock
}

// openDataDir creates the folder if it does not exist, and locks it: two nodes with one folder would have the same id and the same votes.
func openDataDir(path string) (*DataDir, error) {
	if err := osfile.MkdirPrivate(path); err != nil {
		return nil, fmt.Errorf("data.dir: %w", err)
	}
	lock := flock.New(filepath.Join(path, "lock"), flock.SetPermissions(0o600))
	locked, err := lock.TryLock()
	if err != nil {
		return nil, fmt.Errorf("data.dir: lock %s: %w", lock.Path(), err)
	}
	if !locked {
		return nil, fmt.Errorf("data.dir: %s is in use by another node; stop that node, or give each node a data.dir of its own", path)
	}
	return &DataDir{path: path, lock: lock}, nil
}

// OpenStopped opens the folder of a stopped node. It fails if the node runs, or if there never was one.
func OpenStopped(ctx context.Context, path string) (*DataDir, error) {
	if _, err := os.Stat(filepath.Join(path, "lock")); err != nil {
		return nil, fmt.Errorf("data.dir: no node has run with %s: %w", path, err)
	}
	dir, err := openDataDir(path)
	if err != nil {
		return nil, fmt.Errorf("stop this node first: %w", err)
	}
	if err := awaitLingering(ctx, path); err != nil {
		return nil, errors.Join(fmt.Errorf("stop this node first: %w", err), dir.Close())
	}
	return dir, nil
}

// Close unlocks the folder.
func (d *DataDir) Close() error { return d.lock.Close() }

// nodeID returns the given id, or without one the id in the folder, which is drawn at the first start.
func (d *DataDir) nodeID(given string) (string, error) {
	if given != "" {
		return given, nil
	}
	file := filepath.Join(d.path, config.NodeIDFile)
	if id, err := readNodeID(file); id != "" || err != nil {
		return id, err
	}
	host, err := os.Hostname()
	if err != nil || host == "" {
		host = "node"
	}
	id := host + "-" + uuid.NewString()[:8]
	if err := durable.WriteFile(file, []byte(id+"\n")); err != nil {
		return "", fmt.Errorf("node.id: %w", err)
	}
	return id, nil
}

// readNodeID returns the id in a file; it is empty if there is no such file.
func readNodeID(file string) (string, error) {
	content, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("node.id: %w", err)
	}
	id := strings.TrimSpace(string(content))
	if id == "" || strings.ContainsAny(id, " \t\r\n/") {
		return "", fmt.Errorf("%s: %q is not a valid node id; set node.id, which replaces this file", file, id)
	}
	return id, nil
}

// socket is the path of the control socket.
func (d *DataDir) socket() string { return ControlSocket(d.path) }

// ControlSocket is the path of the control socket of the node with this data folder.
func ControlSocket(dataDir string) string { return filepath.Join(dataDir, "control.sock") }

// ElectionFolder is where the failover plugin keeps its votes.
func (d *DataDir) ElectionFolder() string { return filepath.Join(d.path, "failover") }
