package httpserver

import (
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/credential"
	"github.com/understudy-ha/understudy/plugins/component"
)

func declare(*component.Config, component.Env) component.Declaration {
	return component.Declaration{NoClaim: "the routes of a server are checked when they are added", AvoidsDatabases: true, Origin: origin}
}

func origin(metadata func(string) string) (file, source string) {
	source = metadata("http_server_verb")
	if !credential.IsMarked(metadata(credential.MetaKey), metaPath) {
		source += " " + metadata(metaPath)
	}
	if address := metadata("http_server_remote_ip"); address != "" {
		source += " from " + address
	}
	return metadata(metaPart + "filename"), strings.TrimSpace(source)
}
