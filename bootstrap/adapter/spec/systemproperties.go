package spec

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// The translation of an adapter.xml refers to system properties as to a file of variables, which keeps their values out of its release.
const (
	// SystemFile is the name of that file, which exists only in memory.
	SystemFile = "(system)" + variablesSuffix
	// SystemPrefix begins the names of its variables.
	SystemPrefix = "system-property."
)

var (
	systemVariable = regexp.MustCompile(`\$\{` + regexp.QuoteMeta(SystemPrefix) + `([\w.-]+)`)
	propertyEscape = strings.NewReplacer(`\`, `\\`, "\n", `\n`, "\r", `\r`, "\t", `\t`, "\f", `\f`, " ", `\ `)
)

// SystemProperties are the properties of a node.
type SystemProperties map[string]string

// Lookup returns what -Dname or sysprop.name has set, or else the value that Java gives the property.
func (p SystemProperties) Lookup(name string) (value string, found bool) {
	if value, found = p[name]; !found {
		value, found = p["sysprop."+name]
	}
	if !found {
		value = javaDefault(name)
	}
	return value, found || value != ""
}

// javaDefault returns "" for a property that is unknown, or that the system does not provide.
func javaDefault(name string) (value string) {
	switch name {
	case "user.dir":
		value, _ = os.Getwd()
	case "user.home":
		value, _ = os.UserHomeDir()
	case "user.name":
		value = cmp.Or(os.Getenv("USER"), os.Getenv("USERNAME"))
	case "java.io.tmpdir":
		value = os.TempDir()
	case "file.separator":
		value = "/"
	}
	return filepath.ToSlash(value)
}

// Source returns the SystemFile with the properties that an adapter file refers to.
func (p SystemProperties) Source(adapter []byte) (Source, error) {
	source := Source{Path: SystemFile}
	for _, match := range systemVariable.FindAllStringSubmatch(string(adapter), -1) {
		name := match[1]
		value, found := p.Lookup(name)
		if !found {
			return source, fmt.Errorf("the system property %s is not set on this node; set sysprop.%s and restart the node", name, name)
		}
		source.Text = fmt.Appendf(source.Text, "%s%s=%s\n", SystemPrefix, name, propertyEscape.Replace(value))
	}
	pieces, used := Variables{}, piecesIn(adapter)
	for key := range p {
		name := strings.TrimPrefix(key, "sysprop.")
		value, _ := p.Lookup(name)
		pieces.addPieces(used, SystemPrefix+name, value)
	}
	source.Text = append(source.Text, pieces.Text()...)
	return source, nil
}
