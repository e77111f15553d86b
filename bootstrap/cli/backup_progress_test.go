package cli

import (
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/understudy-ha/understudy/bootstrap/backup"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// backupSender sends a backup in pieces of 1 MiB, and calls before ahead of each.
type backupSender struct {
	controlv1.ControlServiceClient
	grpc.ClientStream
	file   bytes.Buffer
	before func()
}

func (s *backupSender) Backup(context.Context, *controlv1.BackupRequest, ...grpc.CallOption) (controlv1.ControlService_BackupClient, error) {
	return s, nil
}

func (s *backupSender) Recv() (*controlv1.BackupResponse, error) {
	if s.file.Len() == 0 {
		return nil, io.EOF
	}
	s.before()
	return &controlv1.BackupResponse{Data: s.file.Next(1 << 20)}, nil
}

func TestBackupReportsProgress(t *testing.T) {
	var progress backupProgress
	var lines []string
	sender := &backupSender{before: func() { lines = append(lines, progress.describe(t.Context())) }}
	content := make([]byte, 3<<19)
	_, _ = rand.Read(content)
	w := backup.NewWriter(&sender.file, "orders", "node-1", 1)
	if err := w.AddFile("history/1", content, time.Now()); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	file, err := os.Create(filepath.Join(t.TempDir(), "backup"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	_, err = receiveBackup(t.Context(), sender, file, &progress)
	sender.before()
	if want := []string{"the node is reading its data", "1.0 MiB written", "1.5 MiB written, 100% verified"}; err != nil || !slices.Equal(lines, want) {
		t.Errorf("got %q, %v; want %q", lines, err, want)
	}
}
