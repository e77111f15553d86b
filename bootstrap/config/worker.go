package config

import (
	"net"
	"net/url"
	"strings"
)

const workerKey = "worker.join"

// Worker has the settings of a node that only runs the workflows with nodes: all.
type Worker struct {
	// URLs are management addresses of the cluster, without a path. They are empty unless the node is a worker.
	URLs              []string
	TokenFile, CAFile string
}

func (l *loader) worker() {
	w := &l.config.Worker
	w.TokenFile = l.readable("worker.token.file", "; write a name and a token into it, and chmod 600 it", "; want a file with one line")
	w.CAFile = l.readable("worker.ca.file", "", "")
	join, given := l.given(workerKey)
	if !given || l.value(workerKey) == "" {
		return
	}
	if l.value("worker.token.file") == "" {
		l.faultIn(join, workerKey, "worker.token.file is not set, so the worker could not log in")
	}
	for text := range strings.SplitSeq(l.value(workerKey), ",") {
		u, err := url.Parse(strings.TrimSuffix(strings.TrimSpace(text), "/"))
		switch {
		case err != nil || u.Host == "" || u.Path != "" || u.User != nil || u.RawQuery != "" || u.Scheme != "https" && u.Scheme != "http":
			l.faultIn(join, workerKey, "want URLs such as https://node-1:9180, separated by commas")
		case u.Scheme == "http" && !onLoopback(net.JoinHostPort(u.Hostname(), "0")):
			l.faultIn(join, workerKey, "%s: the token and failed messages would cross the network unencrypted; use https", u.Host)
		default:
			w.URLs = append(w.URLs, u.String())
		}
	}
}
