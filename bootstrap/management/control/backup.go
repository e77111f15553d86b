package control

import (
	"bufio"
	"context"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// backupHandler serves bootstrap backup.
type backupHandler struct{ *router }

// Backup implements management.Source.
func (s backupHandler) Backup(request *controlv1.BackupRequest, stream controlv1.ControlService_BackupServer) (err error) {
	if err := s.checkHasAllMessages(stream.Context()); err != nil {
		return err
	}
	s.log.Info("an operator takes a backup", "by", Text(request.Who))
	defer s.audit(stream.Context(), change(request.Who, "backup"))(&err)
	to := bufio.NewWriterSize(backupStream{stream}, 256<<10)
	if err := s.node.WriteBackup(stream.Context(), to); err != nil {
		return err
	}
	return to.Flush()
}

// checkHasAllMessages fails unless this node is the master, or a standby that has everything that the master has.
func (s backupHandler) checkHasAllMessages(ctx context.Context) error {
	if waits := s.node.Starting(); waits != "" {
		return status.Errorf(codes.FailedPrecondition, "this node is starting, and cannot do that yet: %s", waits)
	}
	if _, err := s.workingAdapter(); err == nil || s.engine.Config() == nil {
		return err
	}
	if mirror := s.node.OwnStatus(ctx).GetMirror().GetState(); !mirror.GetInSync() || mirror.GetPosition().GetIndex() == 0 {
		return status.Error(codes.FailedPrecondition, "this node has no mirror that is in sync; take the backup on the master")
	}
	failed, _ := askMaster[*controlv1.ListFailedResponse](ctx, s.router, &controlv1.ListFailedRequest{})
	if slices.ContainsFunc(failed.GetMessages(), func(m *controlv1.FailedMessage) bool { return !m.Mirrored }) {
		return status.Error(codes.FailedPrecondition, "the master has failed messages that are not mirrored; take the backup there")
	}
	return nil
}

// backupStream sends each write as one response.
type backupStream struct {
	stream controlv1.ControlService_BackupServer
}

func (b backupStream) Write(data []byte) (int, error) {
	return len(data), b.stream.Send(&controlv1.BackupResponse{Data: slices.Clone(data)})
}
