package meter

import (
	"github.com/understudy-ha/understudy/internal/property"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// Properties implements contract.PropertyOwner.
func (p *plugin) Properties() []contract.Property { return property.For(property.Metrics) }

// listenAddress is where the plugin listens, as set by -agent:metrics=listen=HOST:PORT, or by the property metrics.listen.
func listenAddress(premain contract.Premain) (string, error) {
	settings, err := premain.Settings(name, property.For(property.Metrics))
	return settings.String("metrics.listen"), err
}
