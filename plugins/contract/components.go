package contract

import (
	"context"
	"fmt"

	"github.com/hashicorp/go-plugin"
	"google.golang.org/grpc"

	componentv1 "github.com/understudy-ha/understudy/proto/gen/understudy/component/v1"
)

// ServiceComponents is the name under which the consumers, services and producers of a plugin are dispensed.
const ServiceComponents = "components"

// ComponentsServer is the plugin's end of that service. Package componentplugin makes it from definitions.
type ComponentsServer = componentv1.ComponentServiceServer

// ComponentsClient is the node's end of that service.
type ComponentsClient = componentv1.ComponentServiceClient

var componentsServiceName = componentv1.ComponentService_ServiceDesc.ServiceName

// componentsPlugin ties ComponentService to go-plugin. impl is set in the plugin only.
type componentsPlugin struct {
	plugin.NetRPCUnsupportedPlugin
	impl ComponentsServer
}

func (p *componentsPlugin) GRPCServer(_ *plugin.GRPCBroker, server *grpc.Server) error {
	componentv1.RegisterComponentServiceServer(server, p.impl)
	return nil
}

func (p *componentsPlugin) GRPCClient(_ context.Context, _ *plugin.GRPCBroker, conn *grpc.ClientConn) (any, error) {
	return componentv1.NewComponentServiceClient(conn), nil
}

// componentsByHand is printed when a plugin with components is started from a shell.
func componentsByHand(p Plugin) string {
	return fmt.Sprintf(`%[1]s %[2]s is a plugin of Understudy (protocol version %[3]d). It cannot be started by hand.

Put it into the lib folder of a node, and name it in bootstrap.properties:

    plugin.components=%[1]s
`, p.Name, p.Version, ProtocolVersion)
}
