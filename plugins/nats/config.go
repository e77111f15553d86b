package main

import (
	"errors"
	"fmt"
	"regexp"

	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/plugins/nats/connection"
)

// config is what the node's properties say about the servers.
type config struct {
	connection connection.Config
	bucket     string
	replicas   int
}

var bucketName = regexp.MustCompile(`^[a-zA-Z0-9_-]+$`)

// configure reports all errors at once, each with its key.
func configure(v contract.PropertyValues) (config, error) {
	servers, err := connection.Read(v)
	c := config{connection: servers, bucket: v.String("nats.bucket"), replicas: v.Int("nats.replicas")}
	if !bucketName.MatchString(c.bucket) {
		err = errors.Join(err, fmt.Errorf("nats.bucket: %q: want letters, digits, - and _ only", c.bucket))
	}
	return c, err
}
