package netns_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"
)

// contender moves the floating addresses between the hosts node-1 to node-3.
type contender struct {
	start func(host string)
	// mainPID is the process that holds the role.
	mainPID func(host string) int
	// rest is how long a standby needs after its start until it can take over.
	rest time.Duration
}

// BenchmarkFloatingAddress measures how long a client cannot reach a floating address, with Understudy and with keepalived. Both have three
// nodes and their default times, and Understudy has a quorum and a key. In "process" the master's main process is killed. In "machine" its
// cable is pulled, and all its processes are killed.
func BenchmarkFloatingAddress(b *testing.B) {
	for _, fault := range []string{"process", "machine"} {
		b.Run(fault+"/understudy", func(b *testing.B) {
			n := newFloatingNetwork(b)
			key := filepath.Join(b.TempDir(), "cluster.keys")
			s := layOutFloating(b, n, map[string]string{"failover.delay": "", "failover.retries": "", "failover.key.file": key})
			if _, err := s.Nodes[0].Command(b.Context(), "keygen", "-o", key); err != nil {
				b.Fatal(err)
			}
			measureOutage(b, n, fault, contender{
				start: func(host string) {
					_, _ = s.Node(host).Wait(b.Context()) // for its previous process, if there is one
					if err := s.Node(host).Start(); err != nil {
						b.Fatal(err)
					}
				},
				mainPID: func(host string) int { return s.Node(host).PID() },
				rest:    7 * time.Second,
			})
		})
		b.Run(fault+"/keepalived", func(b *testing.B) {
			n := newFloatingNetwork(b)
			measureOutage(b, n, fault, keepalived(b, n, "1"))
		})
	}
}

// keepalived sends an advertisement every interval, in seconds.
func keepalived(b *testing.B, n *network, interval string) contender {
	if _, err := exec.LookPath("keepalived"); err != nil {
		b.Skip("no keepalived command: apt-get install keepalived")
	}
	config := filepath.Join(b.TempDir(), "keepalived.conf")
	text := "global_defs {\n vrrp_version 3\n}\nvrrp_instance peer {\n state BACKUP\n nopreempt\n interface eth0\n virtual_router_id 77\n" +
		" advert_int " + interval + "\n virtual_ipaddress {\n  " + floating4 + "\n }\n}\n"
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		b.Fatal(err)
	}
	pids := map[string]int{}
	return contender{
		start: func(host string) {
			_, _ = run("-n", n.space(host), "address", "del", floating4+"/32", "dev", "eth0") // it stays when keepalived is killed
			dir := b.TempDir()
			cmd := exec.Command("ip", "netns", "exec", n.space(host), "keepalived", "--dont-fork", "--log-console", "--vrrp", "--use-file", config,
				"--pid", filepath.Join(dir, "pid"), "--vrrp_pid", filepath.Join(dir, "vrrp"))
			if err := cmd.Start(); err != nil {
				b.Fatal(err)
			}
			pids[host] = cmd.Process.Pid
			b.Cleanup(func() {
				n.signalHost(host, syscall.SIGKILL)
				_ = cmd.Wait()
			})
		},
		mainPID: func(host string) int { return pids[host] },
		rest:    2 * time.Second,
	}
}

func measureOutage(b *testing.B, n *network, fault string, c contender) {
	answeredBy := func(not string) string {
		for deadline := time.Now().Add(patience); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
			if host, err := n.ask(b.Context(), floating4, 5*time.Millisecond); err == nil && host != not {
				return host
			}
		}
		b.Fatalf("no host other than %q answers", not)
		return ""
	}
	for i := range 3 {
		c.start(fmt.Sprintf("node-%d", i+1))
	}
	var outages []time.Duration
	for b.Loop() {
		answeredBy("")
		// The standbys settle, and the last heartbeat is not always equally old.
		time.Sleep(c.rest + time.Duration(len(outages))*370*time.Millisecond%time.Second)
		master := answeredBy("")
		if fault == "machine" {
			n.cut(master)
		}
		began := time.Now()
		if fault == "machine" {
			n.signalHost(master, syscall.SIGKILL)
		} else if err := syscall.Kill(c.mainPID(master), syscall.SIGKILL); err != nil {
			b.Fatal(err)
		}
		answeredBy(master)
		outages = append(outages, time.Since(began))
		c.start(master)
		n.mend(master)
	}
	slices.Sort(outages)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(outages[len(outages)/2].Milliseconds()), "median-ms")
	b.ReportMetric(float64(outages[len(outages)-1].Milliseconds()), "max-ms")
}
