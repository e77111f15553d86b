package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"regexp"

	"github.com/understudy-ha/understudy/internal/kubeapi"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// config is what the node's properties say about the API server.
type config struct {
	access kubeapi.Access
	// lease is the name of the role's Lease; empty for that of the cluster.
	lease, namespace string
}

// leaseName is what Kubernetes takes as the name of an object and as the value of a label.
var leaseName = regexp.MustCompile(`^[a-z0-9]([a-z0-9.-]{0,61}[a-z0-9])?$`)

// configure reports all errors at once, each with its key.
func configure(v contract.PropertyValues, env func(string) string, account string) (config, error) {
	c := config{lease: v.String("kubernetes.lease")}
	var faults []error
	if c.lease != "" && !leaseName.MatchString(c.lease) {
		faults = append(faults, fmt.Errorf("kubernetes.lease: %q: want at most 63 lowercase letters, digits, dots and dashes", c.lease))
	}
	var err error
	if path := v.String("kubernetes.kubeconfig"); path != "" {
		if c.access, err = kubeapi.FromKubeconfig(path); err != nil {
			faults = append(faults, fmt.Errorf("kubernetes.kubeconfig: %w", err))
		}
	} else if c.access, err = kubeapi.InPod(env, account); err != nil {
		faults = append(faults, fmt.Errorf("profiler.plugin.factory=kubernetes: %w; outside of Kubernetes set kubernetes.kubeconfig", err))
	}
	c.namespace = cmp.Or(v.String("kubernetes.namespace"), c.access.Namespace, "default")
	return c, errors.Join(faults...)
}

func configureHere(v contract.PropertyValues) (config, error) {
	return configure(v, os.Getenv, kubeapi.ServiceAccount)
}
