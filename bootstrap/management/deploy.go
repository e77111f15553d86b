package management

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

const (
	deployPath = "/deploy"
	// maxDeployBody has room for the largest release that nodes exchange, which has 64 MiB, in base64.
	maxDeployBody = 86 << 20
)

// serveDeploy adds the path for deployments from other machines. Unless they are allowed, it explains how to allow them.
func serveDeploy(c changes, source Source, allowed bool) {
	deploy := func(ctx context.Context, request *controlv1.DeployRequest) (*controlv1.DeployResponse, error) {
		switch waits := source.Starting(); {
		case !allowed:
			return nil, status.Error(codes.PermissionDenied, "this node accepts no deployments over HTTP; set management.deploy=true and restart it")
		case waits != "":
			return nil, status.Error(codes.FailedPrecondition, "this node is starting, and cannot do that yet: "+waits)
		case request.Previous == (len(request.Release) > 0):
			return nil, status.Error(codes.InvalidArgument, "want either release or previous; bootstrap deploy --url sends a release")
		}
		return source.Deploy(ctx, request)
	}
	post(c, roleAdministrator, deployPath, "Deploy a release from bootstrap deploy --url, or the previous one; needs management.deploy", deploy,
		func(r *controlv1.DeployRequest, who string) { r.Who, r.Remote = who, true })
}
