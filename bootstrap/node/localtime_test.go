package node

import (
	"testing"

	"gopkg.in/yaml.v3"
)

func TestLacksZone(t *testing.T) {
	for text, want := range map[string]bool{
		`cron: {schedule: "@daily"}`: true, `cron: {schedule: "@daily", timezone: UTC}`: false, `cron: {schedule: "@every 1h"}`: false,
		`mapping: root = now().ts_format("2006")`: true, `mapping: root = now().ts_format("2006", "UTC")`: false,
	} {
		var node yaml.Node
		if err := yaml.Unmarshal([]byte(text), &node); err != nil || lacksZone(&node) != want {
			t.Errorf("%s: want %t; %v", text, want, err)
		}
	}
}
