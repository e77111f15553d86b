package node

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/components/folder"
	"github.com/understudy-ha/understudy/bootstrap/config"
	"github.com/understudy-ha/understudy/bootstrap/management"
	"github.com/understudy-ha/understudy/cachesync/peer"
	"github.com/understudy-ha/understudy/failover"
	"github.com/understudy-ha/understudy/failover/tcp"
	"github.com/understudy-ha/understudy/plugins/contract/keyring"
)

// The checks in this file run for -configcheck only. A node that starts meets the same faults when it uses these things.

// checkInterface names a network that this machine does not have: the node would not start.
func (s *setup) checkInterface() error {
	if len(s.cfg.Factories) == 0 {
		return nil
	}
	var faults []error
	seen := ""
	for _, key := range []string{"failover.interface", "cachesync.interface"} { // the second is the first if it is not set
		name := s.cfg.Properties()[key]
		if name == "" || name == seen {
			continue
		}
		seen = name
		if _, err := failover.ChooseNIC(name, false); err != nil {
			faults = append(faults, fmt.Errorf("%s: %s: %w", s.cfg.Origin(key), key, err))
		}
	}
	return errors.Join(faults...)
}

// checkElection has the code that reads the cluster's key and the election's properties at the start check them. If something else is
// wrong already (sound is false), only what cannot follow from it counts.
func (s *setup) checkElection(sound bool) error {
	if len(s.cfg.Factories) == 0 {
		return nil
	}
	var faults []error
	// In an Interlok cluster the key is for the mirror only.
	if path := s.cfg.FailoverKeyFile; path != "" && (s.cfg.Interlok == nil || s.cfg.CacheSyncEnabled != config.ToggleOff) {
		if _, err := keyring.Load(path); err != nil {
			faults = append(faults, s.placed("failover.key.file: "+err.Error()))
		}
	}
	if s.cfg.Interlok != nil || !slices.Contains(s.cfg.Factories, electionPlugin) {
		return errors.Join(faults...) // Others have rules of their own; package config knows Interlok's.
	}
	properties := s.cfg.Properties()
	// An id that is yet to be drawn has no fault, and is not known until then.
	properties["node.id"], properties["cluster.name"] = cmp.Or(s.cfg.NodeID, "(not drawn yet)"), s.cluster()
	if s.cfg.Witness {
		properties["failover.witness"] = properties["node.id"]
	}
	election, err := failover.ConfigFromProperties(properties)
	if !sound {
		err = nil
	}
	if election.SocketMode == failover.TCP {
		err = errors.Join(err, tcp.OptionsFrom(election).Validate())
		// At all addresses: to find the one that the node would take, the names of its peers would have to be looked up.
		faults = append(faults, s.checkListen("failover.tcp.port", ":"+strconv.Itoa(election.TCPPort)))
	}
	return errors.Join(append(faults, s.placedAll(err))...)
}

// checkCertificates reads those of the mirror as it will do at the start: they may have expired, or fit together no more.
func (s *setup) checkCertificates() error {
	if s.cfg.CacheSyncEnabled == config.ToggleOff || s.cfg.Witness || len(s.cfg.Factories) == 0 {
		return nil
	}
	properties := s.cfg.Properties()
	files := peer.Certificates{
		Certificate: properties["cachesync.tls.cert"], Key: properties["cachesync.tls.key"], Authority: properties["cachesync.tls.ca"],
	}
	whole := files.Validate() == nil // Else package config has said which of them is missing.
	if err := files.Check(); whole && err != nil {
		return s.placed(err.Error())
	}
	return nil
}

// checkManagement reads the files of the HTTP endpoint as it will do.
func (s *setup) checkManagement() error {
	return s.placedAll(management.HTTPOptions(s.cfg.Management).Check())
}

// checkPlaces looks at the node's own folder and ports.
func (s *setup) checkPlaces() error {
	var faults []error
	if err := folder.Usable(s.cfg.DataDir, true); err != nil {
		faults = append(faults, s.placed("data.dir: "+err.Error()))
	}
	for _, key := range []string{"management.listen", "failover.liveness.listen", "cachesync.listen"} {
		if address := s.cfg.Properties()[key]; address != "" {
			faults = append(faults, s.checkListen(key, address))
		}
	}
	return errors.Join(faults...)
}

// checkListen tries the address that a property names. A taken address is a warning only: this node may be running.
func (s *setup) checkListen(key, address string) error {
	fault, warning := components.Listenable(address)
	if warning != nil {
		s.warnings = append(s.warnings, s.placed(key+": "+warning.Error()).Error())
	}
	if fault != nil {
		return s.placed(key + ": " + fault.Error())
	}
	return nil
}
