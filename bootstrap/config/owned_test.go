package config_test

import (
	"maps"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/config"
	"github.com/understudy-ha/understudy/internal/property"
)

// TestOwned: a plugin's own properties are checked like ours, and a key that it does not have is named.
func TestOwned(t *testing.T) {
	rows := []property.Property{
		{Key: "audit.file", Old: []string{"audit.log"}, Type: property.Path},
		{Key: "audit.keep", Type: property.Duration, Min: "1h", Default: "24h"},
		{Key: "audit.mode", Type: property.Choice, Choices: []string{"all", "failed"}, Default: "all"},
		{Key: "log.level", Type: property.Integer}, // The host's row counts.
	}
	dir := props("audit.log=/var/log/audit", "audit.mode=FAILED", "audit.keeep=2h", "audit.colour=blue", "other.key=x").write(t)
	c, _ := mustLoad(t, dir, config.Options{})
	values, warnings, err := c.Owned(rows)
	if want := map[string]string{"audit.file": "/var/log/audit", "audit.keep": "24h", "audit.mode": "failed"}; err != nil || !maps.Equal(values, want) {
		t.Errorf("%v, %v; want %v", values, err, want)
	}
	checkLines(t, "warnings", warnings, []string{
		"bootstrap.properties:3: audit.keeep: not a key of this plugin; did you mean audit.keep?",
		"bootstrap.properties:4: audit.colour: not a key of this plugin; it has audit.file, audit.keep, audit.mode",
	})
	c, _ = mustLoad(t, props("audit.keep=1m").write(t), config.Options{})
	if _, _, err := c.Owned(rows); err == nil || err.Error() != `bootstrap.properties:1: audit.keep: "1m" is too short; the minimum is 1h0m0s` {
		t.Errorf("%v", err)
	}
}
