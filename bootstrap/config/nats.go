package config

import (
	"slices"

	"github.com/understudy-ha/understudy/internal/property"
)

const natsMirrorKey = "nats.mirror"

// resolveMirror settles which mirror the node has, if the configuration asks for the mirror on NATS servers.
func (l *loader) resolveMirror() {
	if !l.config.NATSMirror {
		return
	}
	if l.config.WithoutAdapter {
		l.config.NATSMirror = false // There are no messages to mirror.
		return
	}
	if !slices.Contains(l.config.Factories, property.NATS) {
		l.faultIn(l.config.settings[natsMirrorKey], natsMirrorKey, "only the nats plugin keeps messages on NATS servers; set profiler.plugin.factory=nats, or remove it")
	}
	if l.config.CacheSyncEnabled == ToggleOn {
		l.faultIn(l.config.settings[cacheSyncKey], cacheSyncKey, "a node has one mirror; remove it, or set nats.mirror=false")
	}
	l.config.CacheSyncEnabled = ToggleOff
}
