//go:build unix

package pgp

import (
	"bytes"
	"cmp"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/plugins/component/componenttest"
)

func init() { componenttest.ServeIfPlugin(Components()...) }

// gnupg is a home folder of GnuPG. It has each key as NAME.pub and NAME.key.
type gnupg struct {
	*testing.T
	dir string
}

const passphrase = "open-sesame-7Qx"

func newGnuPG(t *testing.T) gnupg {
	t.Helper()
	if _, err := exec.LookPath("gpg"); err != nil {
		t.Skip("GnuPG is not installed")
	}
	g := gnupg{t, t.TempDir()}
	t.Cleanup(func() { _ = exec.Command("gpgconf", "--homedir", g.dir, "--kill", "gpg-agent").Run() })
	g.write("gpg-agent.conf", []byte("s2k-count 65536\n"))
	return g
}

func (g gnupg) write(name string, content []byte) {
	if err := os.WriteFile(filepath.Join(g.dir, name), content, 0o600); err != nil {
		g.Fatal(err)
	}
}

func (g gnupg) runWithStatus(input []byte, args string) (output []byte, status string) {
	g.Helper()
	command := exec.Command("gpg", strings.Fields("--homedir "+g.dir+" --batch --disable-dirmngr --status-fd 2 --trust-model always --pinentry-mode loopback --passphrase "+passphrase+" "+args)...)
	var log strings.Builder
	command.Stdin, command.Stderr = bytes.NewReader(input), &log
	output, err := command.Output()
	if err != nil {
		g.Fatalf("gpg %s: %v\n%s", args, err, &log)
	}
	return output, log.String()
}

func (g gnupg) run(input []byte, args string) []byte {
	g.Helper()
	output, _ := g.runWithStatus(input, args)
	return output
}

// Parameters of keys.
const (
	curve   = "Key-Type: eddsa\nKey-Curve: ed25519\nSubkey-Type: ecdh\nSubkey-Curve: cv25519\n"
	rsa     = "Key-Type: rsa\nKey-Length: 2048\n"
	elgamal = "Key-Type: dsa\nKey-Length: 1024\nSubkey-Type: 16\nSubkey-Length: 1024\n"
)

func (g gnupg) newKey(name, parameters string) {
	g.run([]byte(parameters+"Name-Real: "+name+"\n"), "--gen-key")
	g.write(name+".pub", g.run(nil, "--armor --export "+name))
	g.write(name+".key", g.run(nil, "--export-secret-keys "+name))
}

const encrypt, decrypt, sign, verify = 0, 1, 2, 3

func (g gnupg) build(which int, options string, logger *slog.Logger) (component.Component, error) {
	node, err := component.ParseYAML("{" + strings.ReplaceAll(options, ".key,", ".key, key-passphrase: "+passphrase+",") + "}")
	if err != nil {
		g.Fatal(err)
	}
	return Components()[which].Build(node, component.Env{Dir: g.dir, Logger: logger})
}

// process returns the part after a service, and any error.
func (g gnupg) process(which int, options string, content []byte) (*component.Message, error) {
	made, err := g.build(which, options, nil)
	if err != nil {
		return component.NewMessage(content), err
	}
	return g.apply(made, content)
}

func (g gnupg) apply(made component.Component, content []byte) (*component.Message, error) {
	part := component.NewMessage(content)
	_, err := made.(component.Service).Process(g.Context(), []*component.Message{part})
	return part, cmp.Or(err, part.Err)
}

func TestReplacedKeys(t *testing.T) {
	g, order := newGnuPG(t), []byte("pay 100")
	g.newKey("shop", curve)
	g.newKey("retired", curve+"Name-Email: bank@example.com\nCreation-Date: 2020-01-01\nExpire-Date: 1y\n")
	expiry := time.Now().UTC().Truncate(day).Add(10*day + 12*time.Hour)
	g.newKey("successor", curve+"Name-Email: bank@example.com\nExpire-Date: "+expiry.Format("20060102T150405")+"\n")
	g.write("bank.pub", g.run(nil, "--export retired shop"))
	var log strings.Builder
	sender, err := g.build(encrypt, "key-file: bank.pub", slog.New(slog.NewTextHandler(&log, nil)))
	receiver, other := g.build(decrypt, "key-file: shop.key, verify-key-file: bank.pub", nil)
	if err != nil || other != nil {
		t.Fatal(err, other)
	}
	if _, err := g.apply(sender, order); err == nil {
		t.Error("the message was encrypted, but not for the bank")
	}

	g.write("bank.pub", g.run(nil, "--export retired successor"))
	sent, err := g.apply(sender, order)
	if got, other := g.process(decrypt, "key-file: successor.key,", sent.Content); err != nil || other != nil || !bytes.Equal(got.Content, order) {
		t.Errorf("for the new key: got %q, %v, %v", got.Content, err, other)
	}
	if want := "from " + expiry.Format(time.DateOnly); !strings.Contains(log.String(), want) {
		t.Errorf("want a warning with %q, got %q", want, &log)
	}
	statement := g.run(order, "-se -r shop -u successor")
	if _, err := g.apply(receiver, statement); err != nil {
		t.Errorf("from the new key: %v", err)
	}

	g.write("bank.pub", nil)
	for _, made := range []component.Component{sender, receiver} {
		if _, err := g.apply(made, statement); err == nil || component.IsContent(err) {
			t.Errorf("with an empty key file: want a temporary failure, got %v", err)
		}
	}
}

func TestWithGnuPG(t *testing.T) {
	g := newGnuPG(t)
	g.newKey("shop", curve)
	for name, parameters := range map[string]string{"curve": curve, "rsa": rsa, "elgamal": elgamal} {
		g.newKey(name, parameters)
		for flags, content := range map[string][]byte{"": bytes.Repeat([]byte("\x00\xff\r\n\n"), 50_000), "--armor": {}, "--compress-algo bzip2": []byte("order")} {
			legacy := fmt.Sprint("legacy-algorithms: ", name == "elgamal")
			part, err := g.process(encrypt, fmt.Sprintf("key-file: %s.pub, sign-key-file: %[1]s.key, armor: %t, %s", name, flags == "--armor", legacy), content)
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			if got, status := g.runWithStatus(part.Content, "--decrypt"); !bytes.Equal(got, content) || !strings.Contains(status, "GOODSIG") || !strings.Contains(status, "GOODMDC") {
				t.Errorf("%s %s: GnuPG reads %d bytes:\n%s", name, flags, len(got), status)
			}
			for _, to := range []string{"shop", name} {
				sent, status := g.runWithStatus(content, flags+" -se -r "+to+" -u "+name)
				part, err = g.process(decrypt, fmt.Sprintf("key-file: %s.key, verify-key-file: %s.pub, %s", to, name, legacy), sent)
				if signer := part.Meta(metaSigner); err != nil || !bytes.Equal(part.Content, content) || signer == "" || !strings.Contains(status, signer) {
					t.Errorf("%s to %s %s: got %d bytes from %q: %v", name, to, flags, len(part.Content), signer, err)
				}
			}
		}
	}
}

func TestRefused(t *testing.T) {
	g, order := newGnuPG(t), []byte("pay 100")
	g.newKey("shop", curve)
	g.newKey("bank", curve)
	g.newKey("expired", curve+"Creation-Date: 2020-01-01\nExpire-Date: 1y\n")
	good, armored := g.run(order, "-z 0 -se -r shop -u bank"), g.run(order, "-sea -r shop -u bank")
	changed := bytes.Clone(good)
	changed[len(changed)-1]++
	for i, c := range []struct {
		sent []byte
		want string
	}{
		{order, "not OpenPGP"}, {nil, "not OpenPGP"}, {changed, "damaged"}, {good[:len(good)-10], "incomplete"}, {armored[:len(armored)/2], "damaged"},
		{slices.Concat(good, good), ""}, {slices.Concat(armored, armored), ""},
		{g.run(order, "--faked-system-time 21000101T000000 -se -r shop -u bank"), "in the future"},
		{g.run(order, "-e -r shop"), "not signed"}, {g.run(order, "-s -u bank"), "not encrypted"},
		{g.run(order, "-se -r shop -u shop"), "not in verify-key-file"}, {g.run(order, "-se -r bank -u bank"), "for a key in key-file"},
		{g.run(order, "--rfc2440 --cipher-algo 3des -se -r shop -u bank"), "integrity"}, {g.run(make([]byte, 1<<20), "-se -r shop -u bank"), "max-size"},
	} {
		part, err := g.process(decrypt, "key-file: shop.key, verify-key-file: bank.pub, max-size: 1KiB", c.sent)
		if !component.IsContent(err) || !strings.Contains(err.Error(), c.want) || !bytes.Equal(part.Content, c.sent) {
			t.Errorf("case %d: want unchanged content and a failure with %q, got %v", i, c.want, err)
		}
	}
	unknown := g.run(nil, "--export shop")
	unknown[7] = 99 // the algorithm
	g.write("two.pub", append(unknown, g.run(nil, "--export bank")...))
	for options, want := range map[string]string{
		"key-file: two.pub":     "only 1 can be read",
		"key-file: expired.pub": "has expired", "key-file: gpg-agent.conf": "no usable OpenPGP key", "key-file: bank.pub, sign-key-file: ''": "is empty",
		"key-file: bank.pub, sign-key-file: shop.pub": "only the public part", "key-file: bank.pub, sign-key-file: shop.key": "missing or wrong",
	} {
		if _, err := g.process(encrypt, options, order); component.IsContent(err) || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: want %q, got %v", options, want, err)
		}
	}
}

func TestConformance(t *testing.T) {
	if testing.Short() {
		t.Skip("the suite starts processes")
	}
	g := newGnuPG(t)
	g.newKey("shop", curve)
	plain := func(content []byte) []byte {
		part, _ := g.process(decrypt, "key-file: shop.key,", content)
		part, _ = g.process(verify, "key-file: shop.pub", part.Content)
		return part.Content
	}
	var samples, signed sync.Map
	line := func(n int) []byte { return fmt.Appendln(nil, n) }
	for which, fixture := range []componenttest.Fixture{
		encrypt: {Options: "key-file: shop.pub", Decode: plain},
		decrypt: {Options: "{key-file: shop.key, key-passphrase: " + passphrase + "}", Secrets: []string{passphrase}, Bad: []byte("plain"), Sample: func(n int) []byte {
			part, _ := g.process(encrypt, "key-file: shop.pub", fmt.Append(nil, n))
			sample, _ := samples.LoadOrStore(n, part.Content)
			return sample.([]byte)
		}},
		sign: {Options: "{key-file: shop.key, key-passphrase: " + passphrase + "}", Secrets: []string{passphrase}, Decode: plain, Sample: line},
		verify: {Options: "key-file: shop.pub", Bad: []byte("plain"), Sample: func(n int) []byte {
			part, _ := g.process(sign, "key-file: shop.key,", line(n))
			sample, _ := signed.LoadOrStore(n, part.Content)
			return sample.([]byte)
		}},
	} {
		fixture.Dir, fixture.Result = g.dir, func(content []byte) [][]byte { return [][]byte{plain(content)} }
		componenttest.Run(t, Components()[which], func(*testing.T) componenttest.Fixture { return fixture })
	}
}

func TestSignaturesWithoutEncryption(t *testing.T) {
	g, order := newGnuPG(t), []byte("pay 100\n- fee\n\n")
	g.newKey("shop", curve)
	g.newKey("other", curve)
	g.write("order", order)
	for _, form := range []string{"cleartext", "detached", "detached-binary"} {
		signed, err := g.process(sign, "key-file: shop.key, form: "+form, order)
		if err != nil {
			t.Fatal(form, err)
		}
		if form != "detached-binary" && !bytes.Contains(signed.Content, []byte("\n=")) {
			t.Errorf("%s: the armor has no checksum", form)
		}
		if form != "cleartext" {
			g.run(signed.Content, "--verify - "+filepath.Join(g.dir, "order"))
		} else if got := g.run(signed.Content, "--decrypt"); !bytes.Equal(got, order) {
			t.Errorf("GnuPG reads %q", got)
		}
	}
	signed := g.run(order, "--local-user shop --clearsign")
	if got, err := g.process(verify, "key-file: shop.pub", signed); err != nil || !bytes.Equal(got.Content, order) || got.Meta(metaSigner) == "" {
		t.Errorf("got %q, %v", got.Content, err)
	}
	for name, content := range map[string][]byte{
		"unsigned": order, "changed": bytes.Replace(signed, []byte("pay 100"), []byte("pay 900"), 1), "another key": g.run(order, "--local-user other --clearsign"),
		"text before": slices.Concat(order, signed), "two messages": slices.Concat(signed, signed),
	} {
		if got, err := g.process(verify, "key-file: shop.pub", content); err == nil || !bytes.Equal(got.Content, content) {
			t.Errorf("%s: got %q, %v", name, got.Content, err)
		}
	}
}

func TestCompression(t *testing.T) {
	g, orders := newGnuPG(t), bytes.Repeat([]byte("pay 100\n"), 1000)
	g.newKey("bank", curve)
	sent, err := g.process(encrypt, "key-file: bank.pub, compress: true", orders)
	if err != nil || len(sent.Content) > len(orders)/10 || !bytes.Equal(g.run(sent.Content, "--decrypt"), orders) {
		t.Errorf("%d bytes, %v", len(sent.Content), err)
	}
}

func TestLargeContentIsNotBufferedWhole(t *testing.T) {
	g, orders := newGnuPG(t), bytes.Repeat([]byte("pay 100\n"), 1<<20)
	g.newKey("bank", curve)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	sent, err := g.process(encrypt, "key-file: bank.pub", orders)
	runtime.ReadMemStats(&after)
	if err != nil || !bytes.Equal(g.run(sent.Content, "--decrypt"), orders) {
		t.Fatalf("%d bytes, %v", len(sent.Content), err)
	}
	// The race detector doubles the allocation of a buffer that grows.
	if copies := (after.TotalAlloc - before.TotalAlloc) / uint64(len(orders)); copies > 3 {
		t.Errorf("encrypting allocates %d times the size of the content", copies)
	}
}

func TestTwoPassesAndPadding(t *testing.T) {
	g, order := newGnuPG(t), []byte("pay 100\r\n\r\n- fee\nend\r\n")
	g.newKey("shop", curve)
	g.newKey("bank", curve)
	const options = "key-file: shop.key, verify-key-file: bank.pub"
	expect := func(what string, which int, options string, sent, want []byte) {
		t.Helper()
		for _, padding := range []string{"", "\r\n", "\n\x1a", "\x00\x00\x00"} {
			if got, err := g.process(which, options, slices.Concat(sent, []byte(padding))); err != nil || !bytes.Equal(got.Content, want) {
				t.Errorf("%s and %q: got %q, %v; want %q", what, padding, got.Content, err, want)
			}
		}
	}
	expect("one pass", decrypt, options, g.run(order, "-se -r shop -u bank"), order)
	for _, flags := range []string{"-s", "-s -z 0", "-s --compress-algo zlib", "-sa", "--clearsign"} {
		signed := g.run(order, "-u bank "+flags)
		want, sent := g.run(signed, "--decrypt"), g.run(signed, "-e -r shop")
		expect(flags, verify, "key-file: bank.pub", signed, want)
		expect(flags+" then -e", decrypt, options, sent, want)
		expect(flags+" kept", decrypt, "key-file: shop.key, inner-signature: keep", sent, signed)
		expect(flags+" unchecked", decrypt, "key-file: shop.key,", sent, want)
		expect(flags+" unwrapped", decrypt, "key-file: shop.key, inner-signature: remove", sent, want)
		quoted := slices.Concat(order, signed)
		expect(flags+" quoted", decrypt, "key-file: shop.key, inner-signature: remove", g.run(quoted, "-e -r shop"), quoted)
		changed := bytes.Clone(signed)
		changed[len(changed)-60] ^= 1
		for name, inner := range map[string][]byte{"changed": changed, "another key": g.run(order, "-u shop "+flags), "twice": slices.Concat(signed, signed)} {
			if _, err := g.process(decrypt, options, g.run(inner, "-e -r shop")); !component.IsContent(err) {
				t.Errorf("%s, %s: got %v", flags, name, err)
			}
		}
	}
	wide := []byte{0xff, 0xfe}
	for _, char := range g.run(order, "-sea -r shop -u bank") {
		wide = append(wide, char, 0)
	}
	if got, err := g.process(decrypt, options, wide); err != nil || !bytes.Equal(got.Content, order) {
		t.Errorf("UTF-16: got %q, %v", got.Content, err)
	}
	signed, err := g.process(sign, "key-file: shop.key,", order)
	if got := g.run(signed.Content, "--decrypt"); err != nil || !bytes.Equal(got, order) {
		t.Errorf("GnuPG reads %q, %v", got, err)
	}
}
