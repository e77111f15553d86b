package node

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/config"
	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/bootstrap/health/notify"
	"github.com/understudy-ha/understudy/bootstrap/health/notify/channel"
)

// channels returns the channels that a node sends notifications to.
func channels(cfg *config.Config) []channel.Channel {
	n := cfg.Notify
	return channel.Config{
		WebhookFile: n.WebhookFile, SlackFile: n.SlackFile, TeamsFile: n.TeamsFile, CAFile: n.CAFile,
		Mail: channel.Mail{
			Server: n.SMTPServer, Encryption: n.SMTPEncryption, User: n.SMTPUser, PasswordFile: n.SMTPPasswordFile, From: n.MailFrom, To: n.MailTo,
			TokenURL: n.SMTPTokenURL, ClientID: n.SMTPClientID, ClientSecretFile: n.SMTPClientSecretFile, Scopes: n.SMTPScopes,
		},
	}.Channels()
}

// checkChannels finds the errors in their settings and files. An error in a file that they share is reported once.
func (s *checker) checkChannels() error {
	var faults []error
	for _, c := range channels(s.cfg) {
		if err := c.Check(); err != nil && !slices.ContainsFunc(faults, func(known error) bool { return known.Error() == err.Error() }) {
			faults = append(faults, err)
		}
	}
	return errors.Join(faults...)
}

// Delivery is the result of a test notification. Err is nil if the channel has accepted it.
type Delivery struct {
	Channel string
	Err     error
}

// TryChannels sends a test notification to each channel of a node, which need not be running.
func TryChannels(ctx context.Context, options config.Options) ([]Delivery, error) {
	cfg, _, err := config.Load(options)
	if err != nil {
		return nil, ConfigurationError{err}
	}
	all := channels(cfg)
	if len(all) == 0 {
		return nil, ConfigurationError{errors.New("no channel is configured; set notify.webhook.url.file, notify.slack.url.file, " +
			"notify.teams.url.file or notify.smtp.server")}
	}
	s := &setup{cfg: cfg}
	if cfg.AdapterFile != "" {
		_ = s.loadAdapter() // only for the name of the cluster
	}
	machine, _ := os.Hostname()
	now, sender := time.Now(), cmp.Or(cfg.NodeID, machine)
	event := notify.Event{
		Seq: now.UnixMilli(), Kind: notify.Test, Time: now, By: sender,
		Reason: health.Reason{Code: string(notify.Test), Text: "this channel works; no action is needed"},
	}
	var results []Delivery
	for _, c := range all {
		n := notify.Notification{Channel: c.Name(), Cluster: s.cluster(), Node: sender, Time: now, Events: []notify.Event{event}}
		results = append(results, Delivery{c.Name(), c.Send(ctx, n)})
	}
	return results, nil
}
