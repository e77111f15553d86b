package node

import (
	"context"
	"io"
	"log/slog"

	"github.com/understudy-ha/understudy/internal/redact"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// The credentials of the properties and of the command line are hidden here, where texts leave the node. Those of the adapter file are
// hidden by its components.

// learnSecrets collects them.
func (s *setup) learnSecrets() {
	s.secrets.Add(s.cfg.Secrets()...)
	for _, agent := range s.options.Agents {
		s.secrets.Add(redact.InProperty(agent.Options)...)
	}
}

// logger returns the log of the node and its plugins.
func (s *setup) logger(to io.Writer, attrs func() []slog.Attr) *slog.Logger {
	return slog.New(s.secrets.Handler(newLogger(to, string(s.cfg.LogFormat), s.cfg.LogLevel, attrs).Handler()))
}

// discreetProbe hides them in the error of a health check, which becomes a reason in probes, reports and the status of other nodes.
func (s *setup) discreetProbe(probe func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error { return s.secrets.Error(probe(ctx)) }
}

// hideAll returns a copy of texts without them.
func (s *setup) hideAll(texts []string) (hidden []string) {
	for _, text := range texts {
		hidden = append(hidden, s.secrets.Hide(text))
	}
	return hidden
}

// hideInStatus hides them in the free texts of a status. Ids stay as they are, even if a password happens to be the same word.
func (s *setup) hideInStatus(status *controlv1.StatusResponse) {
	status.Reason, status.CannotLead = s.secrets.Hide(status.Reason), s.secrets.Hide(status.CannotLead)
	status.Warnings, status.StrandedFailed = s.hideAll(status.Warnings), s.secrets.Hide(status.StrandedFailed)
	for _, plugin := range status.Plugins {
		plugin.LastError = s.secrets.Hide(plugin.LastError)
	}
	if program := status.Program; program != nil && len(program.Command) > 0 {
		program.Command = append([]string{program.Command[0]}, s.hideAll(program.Command[1:])...)
		program.LastExit = s.secrets.Hide(program.LastExit)
	}
}
