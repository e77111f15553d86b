package node

import (
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/pgp"
	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/bootstrap/health/incident"
	"github.com/understudy-ha/understudy/bootstrap/health/monitor"
	"github.com/understudy-ha/understudy/bootstrap/health/notify"
)

// releaseHealth is what the monitor needs from one version of the adapter file. It is read-only.
type releaseHealth struct {
	config        *spec.Config
	limits        map[string]health.Limits
	routes        notify.Routes
	servers       map[incident.StepID]string
	certificates  []monitor.CertificateFile
	usesLocalTime bool
}

// release searches the adapter file once for each version, because the monitor asks several times a second.
func (m *monitored) release() *releaseHealth {
	cfg := m.runner.engine.Config()
	if cfg == nil {
		return &releaseHealth{}
	}
	if known := m.searched.Load(); known != nil && known.config == cfg {
		return known
	}
	found := &releaseHealth{config: cfg, limits: map[string]health.Limits{}, routes: routesOf(cfg), servers: serversOf(cfg)}
	for _, channel := range cfg.Channels {
		for i := range channel.Workflows {
			found.limits[channel.Workflows[i].ID] = channel.Workflows[i].Health
		}
		expectBehindQueues(channel.Workflows, found.limits)
	}
	found.certificates = slices.Concat(certificatesIn(cfg.HTTP), certificatesIn(cfg.Resources))
	for step := range m.runner.setup.ownPart(cfg).Specs {
		found.certificates = append(found.certificates, certificatesIn(step.Node)...)
		found.usesLocalTime = found.usesLocalTime || lacksZone(step.Node)
	}
	m.searched.Store(found)
	return found
}

// certificatesIn finds the options that name certificate files by the names that all components use: cert-file, ca-file, root_cas_file and
// the like. It also finds the files of PGP keys.
func certificatesIn(node *yaml.Node) (files []monitor.CertificateFile) {
	if node == nil {
		return nil
	}
	for _, option := range pgp.KeyOptions() {
		if file := document.Value(document.Value(node, option.Service), option.Name); file != nil {
			files = append(files, monitor.CertificateFile{Path: file.Value, PGP: option})
		}
	}
	for i, child := range node.Content {
		if node.Kind != yaml.MappingNode || i%2 == 0 || child.Kind != yaml.ScalarNode {
			files = append(files, certificatesIn(child)...)
			continue
		}
		switch option := "-" + strings.ReplaceAll(node.Content[i-1].Value, "_", "-"); {
		case strings.HasSuffix(option, "-cert-file"):
			files = append(files, monitor.CertificateFile{Path: child.Value})
		case strings.HasSuffix(option, "-ca-file"), strings.HasSuffix(option, "-cas-file"):
			files = append(files, monitor.CertificateFile{Path: child.Value, Authorities: true})
		}
	}
	return files
}
