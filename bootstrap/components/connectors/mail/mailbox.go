package mail

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/emersion/go-imap/v2"
	"github.com/emersion/go-imap/v2/imapclient"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/mail/progress"
)

const (
	inbox = "INBOX"
	// uidsPerCommand keeps a command below the 8,000 bytes that servers accept.
	uidsPerCommand = 500
)

var (
	errRenumbered = errors.New("the server has renumbered the folder")
	errNoContent  = errors.New("the server has sent no content for the mail")
)

// folderName returns the one spelling of the inbox, whose name has no letter case.
func folderName(name string) string {
	if strings.EqualFold(name, inbox) {
		return inbox
	}
	return name
}

// session is a connection to an IMAP server after the login. It never sets the flag \Seen, which belongs to the people who read along.
type session struct {
	link   *link
	client *imapclient.Client
	// validity is the UIDVALIDITY of the selected folder.
	validity uint32
}

func openSession(ctx context.Context, to *server) (*session, error) {
	s := &session{}
	err := to.login.try(ctx, func(secret string) (err error) {
		if s.link, err = to.dial(ctx); err != nil {
			return err
		}
		return s.link.call(ctx, to.timeout, func() error {
			if err := s.greet(ctx, to); err != nil {
				return err
			}
			return s.logIn(to.login, secret)
		})
	})
	if err != nil {
		s.close()
		return nil, to.explain(err)
	}
	return s, nil
}

func (s *session) greet(ctx context.Context, to *server) error {
	conn, err := to.secure(ctx, s.link)
	if err != nil {
		return err
	}
	if to.encryption != startTLS {
		s.client = imapclient.New(conn, nil)
		return s.client.WaitGreeting()
	}
	if s.client, err = imapclient.NewStartTLS(conn, &imapclient.Options{TLSConfig: to.tlsConfig()}); err != nil {
		return fmt.Errorf("STARTTLS: %w", err)
	}
	return nil
}

func (s *session) logIn(l *login, secret string) (err error) {
	if l.byToken() {
		err = s.client.Authenticate(xoauth2{l.user, secret})
	} else {
		err = s.client.Login(l.user, secret).Wait()
	}
	temporary := []imap.ResponseCode{imap.ResponseCodeUnavailable, imap.ResponseCodeLimit, imap.ResponseCodeInUse, imap.ResponseCodeServerBug}
	if answer, is := errors.AsType[*imap.Error](err); is && !slices.Contains(temporary, answer.Code) {
		return l.refused(err)
	}
	return err
}

func (s *session) close() {
	if s.link != nil {
		_ = s.link.Close() // first, so that the client does not wait for a silent server
	}
	if s.client != nil {
		_ = s.client.Close()
	}
}

// enter selects a folder. With readOnly it changes nothing, not even the flag \Recent.
func (s *session) enter(folder string, readOnly bool) error {
	selected, err := s.client.Select(folder, &imap.SelectOptions{ReadOnly: readOnly}).Wait()
	switch {
	case isAnswer(err): // Microsoft 365 accepts the login of an application without access to the mailbox
		return fmt.Errorf("open the folder %q: %w; check directory, and that the login has access to this mailbox", folder, err)
	case err != nil:
		return err
	case selected.ReadOnly && !readOnly:
		return fmt.Errorf("the folder %q is read-only, so finished mails could not be removed; give the user the right to delete there", folder)
	}
	s.validity = selected.UIDValidity
	return nil
}

// isAnswer reports whether the server has refused a command, so that the connection still works.
func isAnswer(err error) bool { return errors.As(err, new(*imap.Error)) }

// create makes a folder unless it exists.
func (s *session) create(folder string) error {
	if _, err := s.client.Status(folder, &imap.StatusOptions{UIDValidity: true}).Wait(); !isAnswer(err) {
		return err
	}
	if err := s.client.Create(folder, nil).Wait(); err != nil {
		return fmt.Errorf("create the folder %q: %w; check archive, which on some servers must begin with \"INBOX.\"", folder, err)
	}
	_ = s.client.Subscribe(folder).Wait() // it only makes the folder visible in mail programs
	return nil
}

// search returns the sorted UIDs of the mails that are not marked as deleted: all, or those among some.
func (s *session) search(among ...imap.UIDSet) ([]uint32, error) {
	found, err := s.client.UIDSearch(&imap.SearchCriteria{UID: among, NotFlag: []imap.Flag{imap.FlagDeleted}}, nil).Wait()
	if err != nil {
		return nil, fmt.Errorf("list the folder: %w", err)
	}
	var uids []uint32
	for _, uid := range found.AllUIDs() {
		uids = append(uids, uint32(uid))
	}
	slices.Sort(uids)
	return uids, nil
}

func uidSet(uids ...uint32) (set imap.UIDSet) {
	for _, uid := range uids {
		set.AddNum(imap.UID(uid))
	}
	return set
}

// describe returns the details of mails. It has none for a mail that the server cannot describe, whose download then shows why.
func (s *session) describe(uids []uint32) (all []progress.Listed, _ error) {
	for some := range slices.Chunk(uids, uidsPerCommand) {
		found, err := s.client.Fetch(uidSet(some...), &imap.FetchOptions{UID: true, RFC822Size: true, InternalDate: true}).Collect()
		if err != nil && !isAnswer(err) {
			return nil, fmt.Errorf("list the folder: %w", err)
		}
		for _, uid := range some {
			details := progress.Listed{Validity: s.validity, UID: uid}
			if i := slices.IndexFunc(found, func(m *imapclient.FetchMessageBuffer) bool { return uint32(m.UID) == uid }); i >= 0 {
				details.Size, details.Arrived = found[i].RFC822Size, found[i].InternalDate
			}
			all = append(all, details)
		}
	}
	return all, nil
}

// downloaded is a mail, or only its size if that is above the limit.
type downloaded struct {
	raw     []byte
	size    int64
	arrived time.Time
}

// download checks the size again, because that in a listing may be an estimate.
func (s *session) download(m progress.Listed, limit int64) (d downloaded, err error) {
	if m.Validity != s.validity {
		return d, errRenumbered
	}
	command := s.client.Fetch(uidSet(m.UID), &imap.FetchOptions{UID: true, InternalDate: true, BodySection: []*imap.FetchItemBodySection{{Peek: true}}})
	err = errNoContent
	for response := command.Next(); response != nil; response = command.Next() {
		for item := response.Next(); item != nil; item = response.Next() {
			switch item := item.(type) {
			case imapclient.FetchItemDataInternalDate:
				d.arrived = item.Time
			case imapclient.FetchItemDataBodySection:
				if item.Literal == nil || item.Literal.Size() == 0 && m.Size > 0 { // so servers answer for a mail that was just removed
					continue
				}
				d.size, err = item.Literal.Size(), nil
				if d.size <= limit {
					d.raw = make([]byte, d.size)
					_, err = io.ReadFull(item.Literal, d.raw)
				}
			}
		}
	}
	return d, cmp.Or(command.Close(), err)
}

// remove moves mails to the archive, or deletes them if that is "".
func (s *session) remove(validity uint32, uids []uint32, archive string) error {
	if validity != s.validity {
		return errRenumbered
	}
	set := uidSet(uids...)
	var err error
	switch {
	case archive == "":
		err = s.expunge(set)
	case s.client.Caps().Has(imap.CapMove):
		_, err = s.client.Move(set, archive).Wait()
	default: // the library's own substitute for MOVE also deletes the mails if the copy fails
		if _, err = s.client.Copy(set, archive).Wait(); err == nil {
			err = s.expunge(set)
		}
	}
	if err != nil && !isAnswer(err) {
		return err
	}
	switch left, failed := s.search(set); {
	case failed != nil || len(left) == 0:
		return failed
	case err != nil:
		return fmt.Errorf("finished mails cannot be removed from the folder: %w", err)
	}
	return errors.New("the server has kept finished mails in the folder; give the user the right to delete there")
}

// expunge only marks the mails on a server without UIDPLUS, where EXPUNGE would also destroy those that a person has marked.
func (s *session) expunge(set imap.UIDSet) error {
	err := s.client.Store(set, &imap.StoreFlags{Op: imap.StoreFlagsAdd, Silent: true, Flags: []imap.Flag{imap.FlagDeleted}}, nil).Close()
	if err != nil || !s.client.Caps().Has(imap.CapUIDPlus) {
		return err
	}
	return s.client.UIDExpunge(set).Close()
}

// mailbox lets several goroutines use one session in turn, and replaces the session after a failure.
type mailbox struct {
	server          *server
	folder, archive string
	// idle has one element, which is nil without a connection.
	idle chan *session
}

func newMailbox(to *server, folder, archive string) *mailbox {
	m := &mailbox{server: to, folder: folder, archive: archive, idle: make(chan *session, 1)}
	m.idle <- nil
	return m
}

// use calls work with a session in which the folder is selected and the archive exists.
func (m *mailbox) use(ctx context.Context, work func(*session) error) (err error) {
	var s *session
	select {
	case s = <-m.idle:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { m.idle <- s }()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	isNew := s == nil
	if isNew {
		if s, err = openSession(ctx, m.server); err != nil {
			return err
		}
	}
	err = s.link.call(ctx, m.server.timeout, func() error {
		if isNew {
			if err := m.prepare(s); err != nil {
				return err
			}
		}
		return work(s)
	})
	if err != nil || ctx.Err() != nil { // also after a refusal: Microsoft 365 refuses all commands when the token has expired
		s.close()
		s = nil
	}
	if err != nil {
		return fmt.Errorf("%s: %w", m.server.address, err)
	}
	return nil
}

func (m *mailbox) prepare(s *session) error {
	if err := s.enter(m.folder, false); err != nil || m.archive == "" {
		return err
	}
	return s.create(m.archive)
}

// close must be the last call.
func (m *mailbox) close() {
	if s := <-m.idle; s != nil {
		s.close()
	}
}
