package node

import (
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/health/incident"
)

// incidentMemo is the memo of the past incidents.
type incidentMemo struct{ memo }

// serversOf returns the incident.Alarm.Server of the steps of an adapter file. It is a digest, because addresses need a login.
func serversOf(cfg *spec.Config) map[incident.StepID]string {
	servers := map[incident.StepID]string{}
	add := func(workflow string, step ports.Spec) {
		for _, options := range serverOptions {
			if names := serversIn(step.Node, options, false); len(names) > 0 {
				slices.Sort(names)
				digest := sha256.Sum256([]byte(strings.Join(slices.Compact(names), " ")))
				servers[incident.StepID{Workflow: workflow, Step: step.ID}] = hex.EncodeToString(digest[:6])
				return
			}
		}
	}
	for _, channel := range cfg.Channels {
		for i := range channel.Workflows {
			w := &channel.Workflows[i]
			add(w.ID, w.Consumer)
			for _, service := range w.Services {
				add(w.ID, service.Spec)
			}
			add(w.ID, w.Producer)
		}
	}
	return servers
}

// serverOptions are the usual names of the options that name a server or, for a step without one, what else it shares with other steps.
var serverOptions = [][]string{{"url", "urls", "brokers", "addresses", "host"}, {"resource", "directory"}}

// hostOfURL matches the host and the port, without the user.
var hostOfURL = regexp.MustCompile(`://(?:[^/?#]*@)?([^/?#,\s]+)`)

// serversIn returns the values of some options at any depth, and of a URL only its server. isValue is set below such an option.
func serversIn(node *yaml.Node, options []string, isValue bool) (names []string) {
	switch {
	case node == nil:
	case node.Kind == yaml.AliasNode:
		return serversIn(node.Alias, options, isValue)
	case node.Kind == yaml.MappingNode:
		for i := 1; i < len(node.Content); i += 2 {
			if key := node.Content[i-1].Value; key != "session" && key != "headers" { // a login has its own URL
				names = append(names, serversIn(node.Content[i], options, slices.Contains(options, key))...)
			}
		}
	case node.Kind != yaml.ScalarNode:
		for _, child := range node.Content {
			names = append(names, serversIn(child, options, isValue)...)
		}
	case isValue:
		for _, match := range hostOfURL.FindAllStringSubmatch(node.Value, -1) {
			names = append(names, strings.ToLower(match[1]))
		}
		if len(names) == 0 {
			names = strings.FieldsFunc(node.Value, func(r rune) bool { return r == ',' || r == ' ' })
		}
	}
	return names
}
