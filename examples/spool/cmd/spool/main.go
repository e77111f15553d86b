// Spool is the plugin with the components of this module.
package main

import (
	"github.com/understudy-ha/understudy/plugins/component/componentplugin"

	"example.com/spool"
)

func main() { componentplugin.Main(spool.Definitions()...) }
