package testserver

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/internal/freeport"
)

// The bucket of a SeaweedFS server, and a login that may read and write objects, but not create buckets.
const (
	S3Bucket    = "orders"
	S3AccessKey = "test-access-key"
	S3SecretKey = "right-secret-4Zq8"
)

// SeaweedFS is an S3 server. Its ports and its data stay when it is started again.
type SeaweedFS struct {
	*Process
	// Address is host:port for HTTP, and TLSAddress for HTTPS with the self-signed certificate CAFile.
	Address, TLSAddress, CAFile string
	filer                       string
}

// StartSeaweedFS starts a server with the bucket S3Bucket, and returns when it stores objects.
func StartSeaweedFS(t testing.TB) *SeaweedFS {
	t.Helper()
	Connectors(t)
	weed, err := Find("weed")
	if err != nil {
		t.Fatal("weed is not installed: see .ci/servers/s3.mk")
	}
	dir, s := t.TempDir(), &SeaweedFS{}
	identities := fmt.Sprintf(`{"identities": [{"name": "test", "credentials": [{"accessKey": %q, "secretKey": %q}], "actions": ["Read", "Write", "List"]},
		{"name": "anonymous", "actions": ["Write:%s"]}]}`, S3AccessKey, S3SecretKey, S3Bucket)
	var key string
	s.CAFile, key = loopbackCertificate(t, dir)
	args := []string{
		"WEED_MASTER_VOLUME_GROWTH_COPY_1=1", weed, "-logtostderr", "server", "-dir=" + t.TempDir(), "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.peers=none",
		"-master.volumeSizeLimitMB=1024", "-volume.max=64", "-volume.minFreeSpace=1MiB", "-volume.preStopSeconds=0",
		"-filer", "-filer.localSocket=" + dir + "/f", "-s3", "-s3.localSocket=" + dir + "/s", "-s3.port.iceberg=0",
		"-s3.config=" + writeServerFile(t, dir, "identities.json", identities), "-s3.cert.file=" + s.CAFile, "-s3.key.file=" + key,
	}
	address := map[string]string{}
	for _, name := range []string{"master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port", "filer.port.grpc", "s3.port", "s3.port.grpc", "s3.port.https"} {
		port := freeport.For(t)
		args, address[name] = append(args, fmt.Sprintf("-%s=%d", name, port)), fmt.Sprintf("127.0.0.1:%d", port)
		if service, is := strings.CutSuffix(name, ".port.grpc"); is { // no option moves these sockets
			t.Cleanup(func() { _ = os.Remove(fmt.Sprintf("/tmp/seaweedfs-%s-grpc-%d.sock", service, port)) })
		}
	}
	s.Address, s.TLSAddress, s.filer = address["s3.port"], address["s3.port.https"], "http://"+address["filer.port"]
	s.Process = Start(t, "env", args...)
	s.Ready()
	return s
}

// Ready returns when the server stores objects.
func (s *SeaweedFS) Ready() {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 3*Patience)
	defer cancel()
	for ; !s.stores(ctx); pause(ctx) {
		select {
		case <-s.Ended():
			s.t.Fatalf("SeaweedFS has exited:\n%s", s.Output())
		case <-ctx.Done():
			s.t.Fatalf("SeaweedFS is not ready after %s", 3*Patience)
		default:
		}
	}
}

// Restart kills the server, starts it again, and returns when it stores objects.
func (s *SeaweedFS) Restart() {
	s.t.Helper()
	s.Kill()
	s.Start()
	s.Ready()
}

// stores creates the bucket as a folder of the filer, and writes an object anonymously.
func (s *SeaweedFS) stores(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	send := func(method, url, body string) int {
		request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
		if err != nil {
			return 0
		}
		request.Close = true
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return 0
		}
		_ = response.Body.Close()
		return response.StatusCode
	}
	write := func(key string) bool {
		return send(http.MethodPut, "http://"+s.Address+"/"+S3Bucket+"/"+key, "ready") == http.StatusOK
	}
	// The very first write succeeds at once, but the next ones wait or fail during the first 15 s.
	return send(http.MethodPost, s.filer+"/buckets/"+S3Bucket+"/", "") != 0 && write("first") && write("second")
}
