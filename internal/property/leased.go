package property

import (
	"errors"
	"fmt"
	"strings"
)

// LeasedElections are the election plugins that hold the role as a leased key on external servers. CheckLeased applies to all of them.
var LeasedElections = []string{NATS, Etcd, Kubernetes}

// CheckLeased refuses the settings that an election by lease cannot support. plugin is the election's name. Each error begins with its key.
func CheckLeased(plugin string, properties map[string]string) error {
	var faults []error
	for _, other := range []struct{ key, value, why string }{
		{"failover.members", "", "the servers vote, not the nodes"},
		{"failover.witness", "", "the servers vote, so that no witness is needed"},
		{"failover.observe", "true", "only the failover plugin supports observers"},
		{"failover.preempt", "true", "a master keeps the role until it stops or fails; bootstrap handover moves it"},
		{"failover.wire", "interlok", "an Interlok cluster does not use the servers"},
	} {
		value := strings.TrimSpace(properties[other.key])
		if value == "" || value == "0" || other.value != "" && !strings.EqualFold(value, other.value) {
			continue
		}
		faults = append(faults, fmt.Errorf("%s: %s is not possible with profiler.plugin.factory=%s: %s; remove it", other.key, Quote(value), plugin, other.why))
	}
	return errors.Join(faults...)
}
