package interlok

import (
	"cmp"
	"net/url"
	"path"
	"strings"
	"time"
)

// fileServer returns the connector for a connection, and its options for the server and the folder that an endpoint names.
func fileServer(s *scope, component, e, at *element, endpoint, below string) (connector string, config *object) {
	scheme := map[string]string{"standard-sftp-connection": "sftp", "ftp-connection": "ftp", "ftp-ssl-connection": "ftps"}[e.kind()]
	if scheme == "" {
		needs(e, component, "standard-sftp-connection, ftp-connection or ftp-ssl-connection")
		return "sftp", fields()
	}
	connector, port, login := "ftp", "21", ftpLogin
	if scheme == "sftp" {
		connector, port, login = "sftp", "22", sftpLogin
	}
	e.ignore("additional-debug", "cache-connection", "max-client-cache-size", "cache-expiration")
	e.only("windows-work-around", "false")
	address, err := url.Parse(printable(s.resolve(endpoint)))
	if err == nil && address.Scheme == "" && !strings.Contains(address.Path, "/") { // only a host
		address = &url.URL{Scheme: scheme, Host: address.Path}
	}
	if err != nil || address.Scheme != scheme {
		at.gap("the endpoint is not a URL such as %s://host/folder", scheme)
		return connector, fields()
	}
	if _, found := address.User.Password(); found {
		at.gap("a password in the endpoint is not supported; move it to the default-password of the connection")
	}
	directory := cmp.Or(address.Path+below, "/")
	if e.boolean("force-relative-path", false) {
		directory = "." + directory
	}
	if scheme == "ftps" && !e.boolean("implicit-ssl", false) {
		scheme = "ftp"
	}
	user, port := cmp.Or(address.User.Username(), e.ref("default-user-name", "")), cmp.Or(address.Port(), e.text("default-control-port", port))
	config = fields("url", scheme+"://"+strings.TrimSuffix(address.Host, ":"+port)+":"+port, "user", user, "directory", path.Clean(directory))
	return connector, login(s, e, config)
}

func ftpLogin(_ *scope, e *element, config *object) *object {
	e.only("transfer-type", "BINARY")
	e.only("ftp-data-mode", "PASSIVE")
	e.ignore("server-timezone")    // the consumer assumes none
	e.child("additional-settings") // any setting in it stays unread
	config.set("password", secret(e.required("default-password")))
	if e.kind() == "ftp-connection" {
		config.set("tls", false)
	} else {
		e.differs("the server's certificate is verified by the system's authorities; for a self-signed one, import the file and set fingerprint")
	}
	timeout := time.Duration(e.integer("socket-timeout", 60_000)) * time.Millisecond
	return config.set("timeout", cmp.Or(timeout, requestTimeout))
}

func sftpLogin(s *scope, e *element, config *object) *object {
	if configuration := e.child("configuration"); configuration != nil {
		if inactive(configuration, "sftp-inline-config"); len(configuration.pairs("config")) > 0 {
			configuration.gap("settings of SSH are not supported")
		}
	}
	if !e.has("known-hosts-file") {
		e.gap("the server's host key is always checked; add <known-hosts-file>")
	}
	config.set("known-hosts", s.path(e.child("known-hosts-file")))
	switch login := e.required("authentication"); login.kind() {
	case "sftp-password-authentication":
		config.set("password", secret(login.required("default-password")))
	case "sftp-key-authentication":
		config.set("key-file", s.path(login.required("private-key-filename")))
		config.setIf(login.has("private-key-password"), "key-passphrase", secret(login.child("private-key-password")))
	default:
		login.unsupported("this authentication is not supported")
	}
	return config.setIf(e.has("socket-timeout"), "timeout", e.duration("socket-timeout", 0))
}

// subfolder reads a folder below that of the endpoint. The relaxed components have none.
func subfolder(e *element, option string) string {
	if strings.HasPrefix(e.kind(), "relaxed-") {
		return ""
	}
	return "/" + strings.TrimPrefix(e.text(option, "/work"), "/")
}

func ftpConsumer(s *scope, e, connection *element) consumer {
	endpoint, filter := consumeSource(e, "ftp-endpoint", "filter-expression")
	connector, config := fileServer(s, e, connection, endpoint, strings.TrimSpace(endpoint.ownRef()), subfolder(e, "work-directory"))
	selectFiles(e, filter, config.setIf(connector == "ftp", "server-time", "unknown"))
	if e.kind() == "ftp-consumer" {
		otherSuffix(e, "_wip", config)
	} else {
		e.ignore("fail-on-delete-failure") // a file that cannot be deleted is not read again
		config.set("rename", false)
	}
	if e.has("proc-directory") {
		_, archive := fileServer(s, e, connection, endpoint, strings.TrimSpace(endpoint.ownRef()), subfolder(e, "proc-directory"))
		config.set("archive", archive.get("directory")).set("archive-folders", "none")
	}
	return consumer{config: fields(connector, config), metadata: renameMetadata("fs_",
		"meta originalname = @fs_name", "meta fsFileSize = @fs_size.string()", "meta fsConsumeDir = @fs_dir", consumeLocation("@fs_dir"))}
}

func ftpProducer(s *scope, e, connection *element, final bool) producer {
	t := produceTarget(e, "ftp-endpoint")
	var p producer
	p.kind, p.config = fileServer(s, e, connection, t.at, t.constant(s), subfolder(e, "dest-directory"))
	exists := "replace"
	if e.kind() == "ftp-producer" {
		e.ignore("build-directory")
		exists = "fail"
		e.differs("files are staged in a hidden folder instead of build-directory, and an existing file is not overwritten")
	} else {
		p.config.set("rename", false).set("fence", false)
	}
	nameFiles(s, e, &p, "", exists, final)
	return p
}

// s3Service translates an upload. The other operations have no connector.
func s3Service(s *scope, e *element) []step {
	operation, connection := e.required("operation"), s.connection(e.child("connection"))
	generation, _, _ := strings.Cut(e.kind(), "amazon-")
	if operation.kind() != generation+"amazon-s3-upload" {
		operation.unsupported("this operation is not supported; supported: upload")
		s.release(connection)
		return nil
	}
	if !needs(connection, e, generation+"amazon-s3-connection") {
		return nil
	}
	bucket, name := operation.required("bucket"), operation.required("object-name").ownRef()
	config := s3Server(s, connection).set("bucket", target{at: bucket, text: bucket.ownRef()}.constant(s))
	config.set("name", template(name, expression(s, operation, name))).set("subfolders", true).set("if-exists", "replace")
	if filter := operation.child("user-metadata-filter"); filter != nil {
		inactive(filter, "remove-all-metadata-filter")
	}
	if s.charset != "" || s.charsetVaries {
		operation.differs("objects have no Content-Encoding; Interlok stores the charset of the message there")
	}
	if generation != "" && connection.has("custom-endpoint") {
		connection.differs("custom-endpoint applies; Interlok's aws2 connection ignores it, and uploads to Amazon S3")
	}
	return withID(e, producer{kind: "s3", config: config}.steps(s))
}

func s3Server(s *scope, e *element) *object {
	endpoint := e.child("custom-endpoint")
	address, region := strings.TrimSpace(endpoint.ref("service-endpoint", "")), strings.TrimSpace(endpoint.ref("signing-region", ""))
	switch regional := e.ref("region", ""); {
	case s.resolve(address) == "" || s.resolve(region) == "":
		if address != "" {
			endpoint.differs("as in Interlok, the endpoint counts only together with signing-region, so objects go to Amazon S3")
		}
		address, region = "", regional
	case !strings.Contains(s.resolve(address), "://") && !strings.HasPrefix(s.resolve(address), marker):
		address = "https://" + address
	}
	if region == "" {
		e.gap("<region> is missing")
	}
	config := fields("url", cmp.Or(address, "https://s3."+region+".amazonaws.com"), "region", region)
	config.setIf(e.boolean("force-path-style-access", false), "addressing", "path")
	credentials := e.child("credentials")
	if credentials != nil && !strings.HasSuffix(credentials.kind(), "-static-credentials-builder") {
		credentials.unsupported("these credentials are not supported")
	}
	switch login := credentials.child("authentication"); {
	case login == nil, strings.HasSuffix(login.kind(), "-default-authentication"):
	case strings.HasSuffix(login.kind(), "-keys-authentication"):
		config.set("access-key", login.required("access-key").ownRef()).set("secret-key", secret(login.required("secret-key")))
	default:
		login.unsupported("this authentication is not supported")
	}
	return config
}
