// Sbom writes what the programs of a package are made of: a list in the form of CycloneDX, which vulnerability scanners read, and the
// licences of all modules in full, as most of them ask for.
//
//	sbom -version 1.2 -time 1700000000 -o sbom.cdx.json -licenses licenses.txt BINARY...
//
// It runs in the folder of the module that the binaries were built from, and gives the same files for the same binaries.
package main

import (
	"bytes"
	"cmp"
	"debug/buildinfo"
	"errors"
	"flag"
	"fmt"
	"log"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	cdx "github.com/CycloneDX/cyclonedx-go"
	"github.com/google/licensecheck"
)

func main() {
	log.SetFlags(0)
	version := flag.String("version", "", "the version of the package")
	seconds := flag.Int64("time", 0, "when it was made, in seconds since 1970")
	output := flag.String("o", "", "the file for the list")
	licenses := flag.String("licenses", "", "the file for the licences")
	flag.Parse()
	if err := write(*version, time.Unix(*seconds, 0).UTC(), *output, *licenses, flag.Args()); err != nil {
		log.Fatal("sbom: ", err)
	}
}

func write(version string, made time.Time, output, licenses string, binaries []string) error {
	modules, err := linked(binaries)
	if err != nil {
		return err
	}
	self := cdx.Component{
		Type: cdx.ComponentTypeApplication, Name: "understudy", Version: version, BOMRef: "understudy",
		PackageURL: "pkg:golang/github.com/understudy-ha/understudy@" + version, Licenses: named([]string{"Apache-2.0"}),
	}
	var components []cdx.Component
	var uses []string
	texts := map[string][]string{} // modules by the text of their licence
	for _, m := range modules {
		found, err := m.licenses()
		if err != nil {
			return err
		}
		for _, text := range found {
			texts[text] = append(texts[text], m.path+" "+m.version)
		}
		purl := "pkg:golang/" + m.path + "@" + m.version
		components = append(components, cdx.Component{
			Type: cdx.ComponentTypeLibrary, Name: m.path, Version: m.version, BOMRef: purl, PackageURL: purl, Licenses: named(identify(found)),
		})
		uses = append(uses, purl)
	}
	bom := cdx.NewBOM()
	bom.Metadata = &cdx.Metadata{Timestamp: made.Format(time.RFC3339), Component: &self}
	bom.Components = &components
	bom.Dependencies = &[]cdx.Dependency{{Ref: self.BOMRef, Dependencies: &uses}}
	var list bytes.Buffer
	if err := cdx.NewBOMEncoder(&list, cdx.BOMFileFormatJSON).SetPretty(true).EncodeVersion(bom, cdx.SpecVersion1_6); err != nil {
		return err
	}
	return errors.Join(os.WriteFile(output, list.Bytes(), 0o644), os.WriteFile(licenses, inFull(texts), 0o644))
}

// module is what is linked into a binary; the standard library is stdlib.
type module struct{ path, version, dir string }

// linked lists the modules of binaries, by their names.
func linked(binaries []string) ([]module, error) {
	found := map[string]module{}
	for _, binary := range binaries {
		info, err := buildinfo.ReadFile(binary)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", binary, err)
		}
		release := strings.TrimPrefix(strings.Fields(info.GoVersion)[0], "go")
		found["stdlib"] = module{path: "stdlib", version: release}
		for _, dep := range info.Deps {
			dep = cmp.Or(dep.Replace, dep)
			found[dep.Path] = module{path: dep.Path, version: dep.Version}
		}
	}
	return locate(found)
}

// locate finds the source of modules on this machine.
func locate(modules map[string]module) ([]module, error) {
	sorted := slices.SortedFunc(maps.Values(modules), func(a, b module) int { return cmp.Compare(a.path, b.path) })
	args := []string{"list", "-m", "-f", "{{.Path}}\t{{.Dir}}"}
	for _, m := range sorted {
		if m.path != "stdlib" {
			args = append(args, m.path)
		}
	}
	out, err := run("go", args...)
	if err != nil {
		return nil, err
	}
	dirs := map[string]string{}
	for line := range strings.Lines(out) {
		path, dir, _ := strings.Cut(strings.TrimSpace(line), "\t")
		dirs[path] = dir
	}
	if dirs["stdlib"], err = run("go", "env", "GOROOT"); err != nil {
		return nil, err
	}
	for i, m := range sorted {
		if sorted[i].dir = strings.TrimSpace(dirs[m.path]); sorted[i].dir == "" {
			return nil, fmt.Errorf("the source of %s is not on this machine; run go mod download", m.path)
		}
	}
	return sorted, nil
}

func run(name string, args ...string) (string, error) {
	cmd := exec.Command(name, args...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w", name, strings.Join(args[:min(3, len(args))], " "), err)
	}
	return string(out), nil
}

var licenseFile = regexp.MustCompile(`(?i)^(licen[cs]e|copying|notice)`)

// licenses returns the texts of a module's licences and notices. A nested module may use those of the module that contains it.
func (m module) licenses() ([]string, error) {
	for dir := m.dir; ; dir = filepath.Dir(dir) {
		files, err := os.ReadDir(dir)
		if err != nil {
			return nil, err
		}
		var texts []string
		for _, file := range files {
			if !licenseFile.MatchString(file.Name()) || file.IsDir() {
				continue
			}
			text, err := os.ReadFile(filepath.Join(dir, file.Name()))
			if err != nil {
				return nil, err
			}
			texts = append(texts, strings.TrimSpace(string(text)))
		}
		if len(texts) > 0 {
			return texts, nil
		}
		if strings.Contains(filepath.Base(dir), "@") || filepath.Dir(dir) == dir {
			return nil, fmt.Errorf("%s has no licence in %s; whoever packages it needs one", m.path, m.dir)
		}
	}
}

// identify names licences as SPDX does.
func identify(texts []string) []string {
	var ids []string
	for _, text := range texts {
		for _, match := range licensecheck.Scan([]byte(text)).Match {
			if !match.IsURL && !slices.Contains(ids, match.ID) {
				ids = append(ids, match.ID)
			}
		}
	}
	return ids
}

func named(ids []string) *cdx.Licenses {
	if len(ids) == 0 {
		return nil
	}
	var all cdx.Licenses
	for _, id := range ids {
		all = append(all, cdx.LicenseChoice{License: &cdx.License{ID: id}})
	}
	return &all
}

// inFull writes each licence once, below the modules that have it.
func inFull(texts map[string][]string) []byte {
	var b bytes.Buffer
	b.WriteString("Understudy contains these modules, each under the licence that follows it.\n")
	order := slices.SortedFunc(maps.Keys(texts), func(a, c string) int { return cmp.Compare(texts[a][0]+a, texts[c][0]+c) })
	for _, text := range order {
		fmt.Fprintf(&b, "\n%s\n\n%s\n\n%s\n", strings.Repeat("=", 80), strings.Join(texts[text], "\n"), text)
	}
	return b.Bytes()
}
