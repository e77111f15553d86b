package testserver

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/test/freeport"
)

// MailPassword is the password of every user of the mail servers, and also their OAuth 2 token.
const MailPassword = "right-password-7Hn2"

// MailServer is an IMAP or SMTP server. Address offers STARTTLS.
type MailServer struct {
	FileServer
	// TLSAddress begins with TLS. CAFile is the server's self-signed certificate.
	TLSAddress, CAFile string

	dir, keyFile     string
	port, securePort int
	// uid and gid own the mails: the servers refuse to be root for that.
	uid, gid int
	mails    atomic.Int64
}

func newMailServer(t testing.TB) *MailServer {
	t.Helper()
	s := &MailServer{dir: PublicDir(t), port: freeport.For(t), securePort: freeport.For(t), uid: os.Getuid(), gid: os.Getgid()}
	if s.uid == 0 {
		s.uid, s.gid = 65534, 65534
	}
	s.Address, s.TLSAddress, s.greets = fmt.Sprint("127.0.0.1:", s.port), fmt.Sprint("127.0.0.1:", s.securePort), true
	s.CAFile, s.keyFile = loopbackCertificate(t, s.dir)
	if err := errors.Join(os.Chmod(s.CAFile, 0o644), os.Chmod(s.keyFile, 0o644)); err != nil {
		t.Fatal(err)
	}
	return s
}

// fill replaces the names in braces in a configuration.
func (s *MailServer) fill(text string) string {
	return strings.NewReplacer("{dir}", s.dir, "{port}", fmt.Sprint(s.port), "{secure}", fmt.Sprint(s.securePort), "{cert}", s.CAFile, "{key}", s.keyFile,
		"{uid}", fmt.Sprint(s.uid), "{gid}", fmt.Sprint(s.gid), "{password}", MailPassword).Replace(text)
}

const dovecotConfig = `base_dir = {dir}/run
state_dir = {dir}/state
log_path = /dev/stderr
protocols = imap
listen = 127.0.0.1
ssl_cert = <{cert}
ssl_key = <{key}
auth_mechanisms = plain xoauth2
auth_failure_delay = 0
first_valid_uid = 1
mail_location = maildir:{dir}/%n
mail_fsync = never
mail_max_userip_connections = 100
passdb {
  driver = static
  args = password={password}
}
userdb {
  driver = static
  args = uid={uid} gid={gid} home={dir}/%n
}
service anvil {
  chroot =
  unix_listener anvil-auth-penalty {
    mode = 0
  }
}
service imap-login {
  chroot =
  service_count = 0
  inet_listener imap {
    port = {port}
  }
  inet_listener imaps {
    port = {secure}
  }
}
`

// StartDovecot starts Dovecot with further settings. Every name is a user.
func StartDovecot(t testing.TB, settings ...string) *MailServer {
	t.Helper()
	program := systemProgram(t, "dovecot", "dovecot-imapd")
	s := newMailServer(t)
	if os.Getuid() != 0 {
		own, err := user.Current()
		if err != nil {
			t.Fatal(err)
		}
		group, err := user.LookupGroupId(own.Gid)
		if err != nil {
			t.Fatal(err)
		}
		settings = append(settings, "default_login_user = "+own.Username, "default_internal_user = "+own.Username, "default_internal_group = "+group.Name)
	}
	config := writeServerFile(t, s.dir, "dovecot.conf", s.fill(dovecotConfig)+strings.Join(settings, "\n")+"\n")
	s.start(t, fmt.Sprintf("rm -f '%s/run/master.pid'; exec '%s' -F -c '%s'", s.dir, program, config))
	return s
}

// Doveadm runs a command of Dovecot's administration tool.
func (s *MailServer) Doveadm(t testing.TB, args ...string) {
	t.Helper()
	command := exec.CommandContext(bounded(t), "doveadm", append([]string{"-c", filepath.Join(s.dir, "dovecot.conf")}, args...)...)
	if out, err := command.CombinedOutput(); err != nil {
		t.Fatalf("doveadm %q: %v: %s", args, err, out)
	}
}

// eximConfig has no transport but local folders, so nothing is relayed.
const eximConfig = `primary_hostname = mail.example.com
spool_directory = {dir}/spool
log_file_path = {dir}/spool/%slog
pid_file_path = {dir}/spool/pid
local_interfaces = 127.0.0.1
daemon_smtp_ports = {port} : {secure}
tls_on_connect_ports = {secure}
tls_certificate = {cert}
tls_privatekey = {key}
keep_environment =
deliver_drop_privilege = true
message_size_limit = 1M
smtp_accept_max = 0
acl_smtp_mail = sender
acl_smtp_rcpt = recipient
acl_smtp_data = content

begin acl
sender:
  accept authenticated = *
  deny message = 530 5.7.0 log in first
recipient:
  deny local_parts = ^unknown
       message = no such user
  defer local_parts = busy
        message = try again later
  accept
content:
  deny condition = ${if eq{$h_subject:}{spam}}
       message = this looks like spam
  accept

begin routers
everybody:
  driver = accept
  address_data = ${sg{$local_part}{[^a-z0-9]}{}}
  transport = folder

begin transports
folder:
  driver = appendfile
  directory = {dir}/${lookup{$address_data}dsearch{{dir}}}
  maildir_format
  mode = 0644
  user = {uid}
  group = {gid}

begin authenticators
plain:
  driver = plaintext
  public_name = PLAIN
  server_condition = ${if eq{$auth3}{{password}}}
token:
  driver = plaintext
  public_name = XOAUTH2
  server_condition = ${if eq{$auth1}{user=robot\001auth=Bearer {password}\001\001}}
`

// StartExim starts Exim. It demands a login, for a token as robot, and accepts mails of up to 1 MiB. It refuses the subject "spam" and
// recipients that begin with "unknown", and defers the recipient "busy". It delivers to the users that [MailServer.AddUser] has made.
func StartExim(t testing.TB) *MailServer {
	t.Helper()
	Connectors(t)
	program, err := Find("exim4")
	if err != nil {
		t.Fatal("exim4 is not installed: see .ci/servers/mail.mk")
	}
	s := newMailServer(t)
	s.AddUser(t, "spool")
	config := writeServerFile(t, s.dir, "exim.conf", s.fill(eximConfig))
	users := writeServerFile(t, s.dir, "passwd", s.fill("root:x:0:0::/:/bin/false\nDebian-exim:x:{uid}:{gid}::/:/bin/false\n"))
	groups := writeServerFile(t, s.dir, "group", s.fill("root:x:0:\nDebian-exim:x:{gid}:\n"))
	if err := errors.Join(os.Chmod(config, 0o644), os.Chmod(users, 0o644), os.Chmod(groups, 0o644)); err != nil {
		t.Fatal(err)
	}
	s.start(t, fmt.Sprintf("LD_LIBRARY_PATH='%s/../lib' LD_PRELOAD=libnss_wrapper.so NSS_WRAPPER_PASSWD='%s' NSS_WRAPPER_GROUP='%s' exec '%s' -C '%s' -bdf -odi -oY",
		filepath.Dir(program), users, groups, program, config))
	return s
}

// AddUser makes an empty inbox.
func (s *MailServer) AddUser(t testing.TB, name string) {
	t.Helper()
	for _, folder := range []string{"", "tmp", "new", "cur"} {
		path := filepath.Join(s.dir, name, folder)
		if err := errors.Join(os.Mkdir(path, 0o755), os.Chown(path, s.uid, s.gid)); err != nil {
			t.Fatal(err)
		}
	}
}

// Put delivers a mail to the inbox of a user. All mails get the same time of arrival.
func (s *MailServer) Put(name string, mail []byte) error {
	file := fmt.Sprintf("1700000000.M%09d.test", s.mails.Add(1))
	staged, arrival := filepath.Join(s.dir, name, "tmp", file), time.Unix(1700000000, 0)
	return errors.Join(os.WriteFile(staged, mail, 0o644), os.Chown(staged, s.uid, s.gid), os.Chtimes(staged, arrival, arrival),
		os.Rename(staged, filepath.Join(s.dir, name, "new", file)))
}

// Files returns the files of the mails in a folder of a user; "" is the inbox. Their names end with their flags, such as ":2,S" for \Seen.
// They are not in the order of their arrival.
func (s *MailServer) Files(name, folder string) []string {
	if folder != "" {
		folder = "." + folder
	}
	files, _ := filepath.Glob(filepath.Join(s.dir, name, folder, "[nc][eu][wr]", "*")) // the pattern is valid
	return files
}
