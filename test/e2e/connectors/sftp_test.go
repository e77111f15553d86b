//go:build unix

package connectors_test

import (
	"errors"
	"fmt"
	"io"
	"os"
	"testing"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/knownhosts"

	"github.com/understudy-ha/understudy/internal/testserver"
)

func sftpConnection(server *testserver.OpenSSH, address string) string {
	return fmt.Sprintf("url: 'sftp://%s@%s', key-file: %s, known-hosts: %s", server.User, address, server.KeyFile, server.KnownHosts(address, "ed25519"))
}

func TestSFTPCount(t *testing.T) {
	t.Parallel()
	server := testserver.StartOpenSSH(t, testserver.OpenSSHOptions{})
	proxy := testserver.NewProxy(t, server.Address)
	newServedFolders(t).count(t, "sftp", sftpConnection(server, proxy.Address()), proxy, server.Restart)
}

func BenchmarkSFTP(b *testing.B) {
	server := testserver.StartOpenSSH(b, testserver.OpenSSHOptions{})
	pem, err := os.ReadFile(server.KeyFile)
	must(b, err)
	key, err := ssh.ParsePrivateKey(pem)
	must(b, err)
	hosts, err := knownhosts.New(server.KnownHosts(server.Address, "ecdsa"))
	must(b, err)
	var clients [moverPool]*sftp.Client
	for i := range clients {
		conn, err := ssh.Dial("tcp", server.Address, &ssh.ClientConfig{User: server.User, Auth: []ssh.AuthMethod{ssh.PublicKeys(key)}, HostKeyCallback: hosts})
		must(b, err)
		b.Cleanup(func() { _ = conn.Close() })
		clients[i], err = sftp.NewClient(conn)
		must(b, err)
	}
	newServedFolders(b).throughput(b, "sftp", sftpConnection(server, server.Address), func(worker int, from, temporary, to string) error {
		client := clients[worker]
		source, err := client.Open(from)
		if err != nil {
			return err
		}
		content, err := io.ReadAll(source)
		if err = errors.Join(err, source.Close()); err != nil {
			return err
		}
		target, err := client.Create(temporary)
		if err != nil {
			return err
		}
		_, err = target.Write(content)
		return errors.Join(err, target.Sync(), target.Close(), client.Rename(temporary, to), client.Remove(from))
	})
}
