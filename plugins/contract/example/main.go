// Command example is an agent to copy: it does a little of everything that an agent can do. Its README explains how to adapt it.
package main

import (
	"github.com/understudy-ha/understudy/plugins/contract"
)

func main() { contract.Serve(&Agent{}) }
