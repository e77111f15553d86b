package contract

import (
	"context"
	"errors"
	"fmt"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	reflectionv1 "google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/status"

	cachesyncv1 "github.com/understudy-ha/understudy/proto/gen/understudy/cachesync/v1"
	failoverv1 "github.com/understudy-ha/understudy/proto/gen/understudy/failover/v1"
	profilerv1 "github.com/understudy-ha/understudy/proto/gen/understudy/profiler/v1"
)

// reflectionV1Alpha is the only version of reflection that some gRPC libraries serve, such as Python's. Its messages are those of v1.
const reflectionV1Alpha = "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo"

// Served asks a plugin which of our services it has: some of ServiceAgent, ServiceFailover, ServiceCacheSync, ServiceComponents.
// It asks gRPC's own server reflection, which go-plugin turns on and which every gRPC implementation has.
func Served(ctx context.Context, conn grpc.ClientConnInterface, plugin string) ([]string, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answer, err := listServices(ctx, conn, reflectionv1.ServerReflection_ServerReflectionInfo_FullMethodName)
	if status.Code(err) == codes.Unimplemented {
		answer, err = listServices(ctx, conn, reflectionV1Alpha)
	}
	if status.Code(err) == codes.Unimplemented {
		return nil, fmt.Errorf("plugin %s: list services: %w: enable gRPC server reflection, v1 or v1alpha", plugin, ErrNotServed)
	}
	if err != nil {
		return nil, fromStatus(ctx, plugin, "list services", err)
	}
	ours := map[string]string{
		profilerv1.AgentService_ServiceDesc.ServiceName:      ServiceAgent,
		failoverv1.FailoverService_ServiceDesc.ServiceName:   ServiceFailover,
		cachesyncv1.CacheSyncService_ServiceDesc.ServiceName: ServiceCacheSync,
		componentsServiceName:                                ServiceComponents,
	}
	var served []string
	for _, service := range answer.GetService() {
		if name, ok := ours[service.GetName()]; ok {
			served = append(served, name)
		}
	}
	if len(served) == 0 {
		return nil, fmt.Errorf("plugin %s: %w: it has none of Understudy's services", plugin, ErrNotServed)
	}
	return served, nil
}

func listServices(ctx context.Context, conn grpc.ClientConnInterface, method string) (*reflectionv1.ListServiceResponse, error) {
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method)
	if err != nil {
		return nil, err
	}
	err = stream.SendMsg(&reflectionv1.ServerReflectionRequest{
		MessageRequest: &reflectionv1.ServerReflectionRequest_ListServices{},
	})
	if err != nil && !errors.Is(err, io.EOF) { // After EOF, RecvMsg returns the reason.
		return nil, err
	}
	var r reflectionv1.ServerReflectionResponse
	if err := stream.RecvMsg(&r); err != nil {
		return nil, err
	}
	if refused := r.GetErrorResponse(); refused != nil {
		return nil, errors.New(refused.GetErrorMessage())
	}
	return r.GetListServicesResponse(), nil
}
