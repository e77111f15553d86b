// Image makes a container image of what a package installs, for several processors, as an archive in the form of OCI. It needs no engine
// for containers, and gives the same bytes for the same files.
//
//	image -version 1.2 -time 1700000000 -o understudy-oci.tar amd64=FOLDER arm64=FOLDER
//
// Each folder has the files at their paths in the image. This command adds the user, the folders and the CA certificates.
package main

import (
	"archive/tar"
	"bytes"
	"encoding/pem"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"log"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// user is the id of the user understudy, and of its group. Kubernetes wants a number to see that it is not root.
const user = 10001

func main() {
	log.SetFlags(0)
	version := flag.String("version", "", "the version, which is also the tag")
	seconds := flag.Int64("time", 0, "when it was made, in seconds since 1970")
	output := flag.String("o", "", "the archive")
	flag.Parse()
	if err := write(*version, time.Unix(*seconds, 0).UTC(), *output, flag.Args()); err != nil {
		log.Fatal("image: ", err)
	}
}

func write(version string, made time.Time, output string, folders []string) error {
	index := mutate.IndexMediaType(empty.Index, types.OCIImageIndex)
	for _, folder := range folders {
		arch, dir, _ := strings.Cut(folder, "=")
		one, err := image(version, made, arch, dir)
		if err != nil {
			return fmt.Errorf("%s: %w", folder, err)
		}
		index = mutate.AppendManifests(index, mutate.IndexAddendum{
			Add: one, Descriptor: v1.Descriptor{Platform: &v1.Platform{OS: "linux", Architecture: arch}},
		})
	}
	dir, err := os.MkdirTemp(filepath.Dir(output), ".image-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	place, err := layout.Write(dir, empty.Index)
	if err != nil {
		return err
	}
	if err := place.AppendIndex(index, layout.WithAnnotations(map[string]string{"org.opencontainers.image.ref.name": version})); err != nil {
		return err
	}
	files, err := filesBelow(dir)
	if err != nil {
		return err
	}
	archive, err := pack(files, made)
	if err != nil {
		return err
	}
	return os.WriteFile(output, archive, 0o644)
}

// image is the one for one processor: a single layer, and how it is started.
func image(version string, made time.Time, arch, dir string) (v1.Image, error) {
	files, err := filesBelow(dir)
	if err != nil {
		return nil, err
	}
	content, err := pack(append(files, surroundings()...), made)
	if err != nil {
		return nil, err
	}
	layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(content)), nil },
		tarball.WithMediaType(types.OCILayer))
	if err != nil {
		return nil, err
	}
	base := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	one, err := mutate.Append(base, mutate.Addendum{Layer: layer, History: v1.History{Created: v1.Time{Time: made}, CreatedBy: "make packages"}})
	if err != nil {
		return nil, err
	}
	config, err := one.ConfigFile()
	if err != nil {
		return nil, err
	}
	config = config.DeepCopy()
	config.OS, config.Architecture, config.Created = "linux", arch, v1.Time{Time: made}
	config.Config = v1.Config{
		User: fmt.Sprintf("%d:%d", user, user), WorkingDir: "/var/lib/understudy",
		Entrypoint: []string{"/usr/bin/understudy"}, Cmd: []string{"bootstrap.properties"},
		Env: []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin"}, StopSignal: "SIGTERM",
		Volumes: map[string]struct{}{"/var/lib/understudy": {}},
		Labels: map[string]string{
			"org.opencontainers.image.title": "understudy", "org.opencontainers.image.version": version, "org.opencontainers.image.licenses": "Apache-2.0",
			"org.opencontainers.image.description": "Hot standby for message workflows",
			"org.opencontainers.image.source":      "https://github.com/understudy-ha/understudy",
		},
	}
	return mutate.ConfigFile(one, config)
}

// file is an entry of an archive; one without content is a folder.
type file struct {
	name    string
	mode    int64
	owner   int
	content []byte
	folder  bool
}

// surroundings returns the files that the image needs besides the package: the user, writable folders and CA certificates.
func surroundings() []file {
	var roots bytes.Buffer
	for root := range bundle.Roots() {
		_ = pem.Encode(&roots, &pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate}) // a buffer takes everything
	}
	return []file{
		{name: "tmp", mode: 0o1777, folder: true},
		{name: "var/lib/understudy", mode: 0o750, owner: user, folder: true},
		{name: "etc/understudy", mode: 0o755, folder: true},
		{name: "etc/passwd", mode: 0o644, content: fmt.Appendf(nil, "root:x:0:0::/:/bin/sh\nunderstudy:x:%d:%d::/var/lib/understudy:/bin/false\n", user, user)},
		{name: "etc/group", mode: 0o644, content: fmt.Appendf(nil, "root:x:0:\nunderstudy:x:%d:\n", user)},
		{name: "etc/ssl/certs/ca-certificates.crt", mode: 0o644, content: roots.Bytes()},
	}
}

// filesBelow reads all files below a folder, by their paths in it.
func filesBelow(dir string) ([]file, error) {
	var files []file
	err := filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		content, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		relative, err := filepath.Rel(dir, name)
		if err != nil {
			return err
		}
		mode := int64(0o644)
		if info.Mode()&0o100 != 0 {
			mode = 0o755
		}
		files = append(files, file{name: filepath.ToSlash(relative), mode: mode, content: content})
		return nil
	})
	return files, err
}

// pack writes files in the order of their names, each folder before what is in it.
func pack(files []file, made time.Time) ([]byte, error) {
	known := map[string]bool{".": true}
	for _, f := range files {
		known[f.name] = true
	}
	for _, f := range slices.Clone(files) {
		for dir := path.Dir(f.name); !known[dir]; dir = path.Dir(dir) {
			known[dir] = true
			files = append(files, file{name: dir, mode: 0o755, folder: true})
		}
	}
	slices.SortFunc(files, func(a, b file) int { return strings.Compare(a.name, b.name) })
	var b bytes.Buffer
	archive := tar.NewWriter(&b)
	for _, f := range files {
		header := &tar.Header{Name: f.name, Mode: f.mode, Uid: f.owner, Gid: f.owner, ModTime: made, Size: int64(len(f.content)), Typeflag: tar.TypeReg}
		if f.folder {
			header.Name, header.Typeflag = f.name+"/", tar.TypeDir
		}
		if err := archive.WriteHeader(header); err != nil {
			return nil, fmt.Errorf("%s: %w", f.name, err)
		}
		if _, err := archive.Write(f.content); err != nil {
			return nil, fmt.Errorf("%s: %w", f.name, err)
		}
	}
	if err := archive.Close(); err != nil {
		return nil, err
	}
	return b.Bytes(), nil
}
