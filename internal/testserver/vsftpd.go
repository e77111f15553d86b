package testserver

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/internal/freeport"
)

// Vsftpd is an FTP server. Its only account is the anonymous one, with a password, because that needs no user on the machine.
type Vsftpd struct {
	FileServer
	Password string
	// CAFile is the server's self-signed certificate.
	CAFile string
	// Home is the login folder.
	Home string
}

// VsftpdOptions change the server. By default it demands explicit TLS, and that data connections resume the TLS session.
type VsftpdOptions struct {
	Plain, Implicit bool
	// Deny lists the commands that are refused, such as RNFR,MKD.
	Deny string
	// FileLimit is the largest file that can be written, or 0.
	FileLimit int
}

// StartVsftpd starts vsftpd, and returns when it answers.
func StartVsftpd(t testing.TB, options VsftpdOptions) *Vsftpd {
	t.Helper()
	program, dir, port := systemProgram(t, "vsftpd", "vsftpd"), t.TempDir(), freeport.For(t)
	s := &Vsftpd{FileServer: FileServer{Address: fmt.Sprintf("127.0.0.1:%d", port), User: "anonymous", greets: !options.Implicit}, Password: rand.Text(), Home: t.TempDir()}
	var key string
	s.CAFile, key = loopbackCertificate(t, dir)
	settings := []string{
		"listen_address=127.0.0.1", fmt.Sprint("listen_port=", port), "anon_root=" + s.Home, "anon_umask=077",
		"email_password_file=" + writeServerFile(t, dir, "passwords", s.Password+"\n"), "rsa_cert_file=" + s.CAFile, "rsa_private_key_file=" + key,
		"ssl_ciphers=HIGH", "delay_failed_login=0", "max_per_ip=0", "seccomp_sandbox=NO", "isolate=NO", "isolate_network=NO", "port_enable=NO",
		"anon_world_readable_only=NO",
	}
	enabled := "listen run_as_launching_user anonymous_enable secure_email_list_enable write_enable anon_upload_enable anon_mkdir_write_enable " +
		"anon_other_write_enable"
	if !options.Plain {
		enabled += " ssl_enable allow_anon_ssl force_anon_logins_ssl force_anon_data_ssl require_ssl_reuse strict_ssl_read_eof"
	}
	if options.Implicit {
		enabled += " implicit_ssl"
	}
	for name := range strings.FieldsSeq(enabled) {
		settings = append(settings, name+"=YES")
	}
	if options.Deny != "" {
		settings = append(settings, "cmds_denied="+options.Deny)
	}
	config := writeServerFile(t, dir, "vsftpd.conf", strings.Join(settings, "\n")+"\n")
	s.start(t, withFileLimit(options.FileLimit, fmt.Sprintf("%s '%s' 0>&1", program, config))) // it reports errors to descriptor 0
	return s
}

// loopbackCertificate writes a self-signed certificate for 127.0.0.1 and its key.
func loopbackCertificate(t testing.TB, dir string) (certFile, keyFile string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "test server"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0),
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return writeServerFile(t, dir, "cert.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}))),
		writeServerFile(t, dir, "key.pem", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})))
}
