package release

import (
	"slices"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
)

var (
	// certificateOptions are read once by the components of Benthos. The options that are spelled with hyphens are read for each use.
	certificateOptions = []string{"root_cas_file", "cert_file", "key_file"}
	// renewingComponents have these options too, but follow the renewals of their files.
	renewingComponents = []string{"http", "http_client", "http_file", "http_poll", "http_server"}
)

// keyFiles returns the keys and certificates that components read only when they start.
func keyFiles(cfg *spec.Config) (paths []string) {
	add := func(node *yaml.Node) { paths = append(paths, keyFilesIn(withValues(node), false)...) }
	if cfg.Resources != nil {
		add(cfg.Resources)
	}
	for s := range cfg.Specs {
		add(s.Node)
	}
	return paths
}

// keyFilesIn searches a node. renews is set inside one of renewingComponents.
func keyFilesIn(node *yaml.Node, renews bool) (paths []string) {
	if node == nil {
		return nil
	}
	if node.Kind != yaml.MappingNode {
		for _, item := range node.Content {
			paths = append(paths, keyFilesIn(item, renews)...)
		}
		return paths
	}
	for key, value := range document.Pairs(node) {
		signsTokens := key.Value == "private_key_file"
		fixedCertificate := !renews && slices.Contains(certificateOptions, key.Value)
		if value.Value != "" && (signsTokens || fixedCertificate) {
			paths = append(paths, value.Value)
		}
		paths = append(paths, keyFilesIn(value, renews || slices.Contains(renewingComponents, key.Value))...)
	}
	return paths
}
