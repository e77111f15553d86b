package wire

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// MaxHello is the greatest length of a Hello in bytes, its line feed included.
const MaxHello = 1024

const (
	helloMagic   = "UNDERSTUDY-LIVENESS"
	helloVersion = "1"
)

// Hello is the line that a host's liveness listener sends on each connection; see Liveness in proto/understudy/failover/v1/failover.proto.
type Hello struct {
	Process         uint64
	NodeID, Cluster string
	// Term is the number of the term in which the host's gate is open, and Open is the remaining time of its lease. Both are zero if the
	// gate is closed, or if the host is too old to report them.
	Term uint64
	Open time.Duration
}

// ParseHello reads the line of a Hello, with or without its line feed.
func ParseHello(line string) (Hello, error) {
	if len(line) > MaxHello {
		return Hello{}, fmt.Errorf("hello: it has %d bytes, at most %d", len(line), MaxHello)
	}
	fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
	if len(fields) < 5 || fields[0] != helloMagic {
		return Hello{}, errors.New("hello: not that of a host")
	}
	if fields[1] != helloVersion {
		return Hello{}, fmt.Errorf("hello: it has version %q, this node reads %s", clip(fields[1]), helloVersion)
	}
	process, err := strconv.ParseUint(fields[2], 16, 64)
	if err != nil || process == 0 {
		return Hello{}, fmt.Errorf("hello: %q is no process", clip(fields[2]))
	}
	if err := errors.Join(checkID("hello: node id", fields[3]), checkID("hello: cluster", fields[4])); err != nil {
		return Hello{}, err
	}
	hello := Hello{Process: process, NodeID: fields[3], Cluster: fields[4]}
	if len(fields) > 6 {
		// Fields that do not parse are ignored, and the gate counts as closed.
		term, noTerm := strconv.ParseUint(fields[5], 10, 63)
		open, noTime := strconv.ParseUint(fields[6], 10, 32)
		if noTerm == nil && noTime == nil && term > 0 && open > 0 {
			hello.Term, hello.Open = term, time.Duration(open)*time.Millisecond
		}
	}
	return hello, nil
}
