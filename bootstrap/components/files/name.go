package files

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/understudy-ha/understudy/bootstrap/components/files/filename"
	"github.com/understudy-ha/understudy/internal/osfile"
	"github.com/understudy-ha/understudy/plugins/component"
)

// MaxName is the longest file name, in bytes, that common file systems take.
const MaxName = 255

// name is what the file of a part is called. The same message always gives the same names; a batch of several
// parts has the part's number in them, as forms have it. (The batches of a message that was split have message ids of their own.)
// With PlainNames that happens only if the name collides with that of another part.
func (c *ProducerConfig) name(part *component.Message, forms component.Format, collides bool) (string, error) {
	id, suffix := part.ID, ""
	if c.Idempotent && id == "" {
		return "", errors.New("the message has no id to name a file after")
	}
	if c.numbers(part, collides) {
		suffix = filename.PartSuffix(id, part.Index+1, forms)
	}
	var name string
	if !c.Named {
		name = defaultName(id, part.Meta(MetaName), suffix)
	} else {
		base, err := part.Text("name")
		if err != nil {
			return "", err
		}
		name = insert(base, id, suffix)
	}
	if err := c.checkName(name); err != nil {
		return "", err
	}
	if c.Marker != "" {
		if err := c.checkName(name + c.Marker); err != nil {
			return "", fmt.Errorf("marker: %w", err)
		}
	}
	return name, nil
}

// numbers reports whether the name of a part gets its number.
func (c *ProducerConfig) numbers(part *component.Message, collides bool) bool {
	return part.Total > 1 && c.IfExists != ExistsAppend && (collides || !c.PlainNames)
}

// collisions adds those parts of one message to found whose names are equal on a file system that ignores letter case.
func (c *ProducerConfig) collisions(parts []*component.Message, found map[*component.Message]bool) {
	if !c.PlainNames || len(parts) < 2 {
		return
	}
	byName := map[string]*component.Message{}
	for _, part := range parts {
		name, _ := part.Text("name") // name reports the error
		name = path.Clean(strings.ToLower(name))
		if other := byName[name]; other != nil {
			found[part], found[other] = true, true
		}
		byName[name] = part
	}
}

// defaultName is the message id and, for a message that came from a file, that file's name, cut to what fits.
func defaultName(id, fileName, suffix string) string {
	prefix := filename.ForID(id) + suffix
	if fileName == "" {
		return prefix
	}
	tail := fileName
	if room := MaxName - len(prefix) - 1; len(tail) > room {
		// The end is kept, because the extension is there. Not in the middle of a character.
		tail = tail[len(tail)-max(room, 0):]
		for len(tail) > 0 && !utf8.RuneStart(tail[0]) {
			tail = tail[1:]
		}
	}
	return prefix + "-" + tail
}

// insert puts the suffix before the extension, if there is one that is not a part of the id.
func insert(name, id, suffix string) string {
	extension := filepath.Ext(name)
	stem := strings.TrimSuffix(name, extension)
	if stem == "" || !strings.Contains(stem, id) {
		return name + suffix
	}
	return stem + suffix + extension
}

// checkName refuses names that lead out of the folder, or into what the producer keeps there.
func (c *ProducerConfig) checkName(name string) error {
	if c.Subfolders && strings.Contains(name, "/") {
		if !filepath.IsLocal(filepath.FromSlash(name)) {
			return fmt.Errorf("%q leads out of the folder: check name and the metadata in it", name)
		}
		elements := strings.Split(name, "/")
		for i, element := range elements {
			if element == "." && i < len(elements)-1 {
				continue // fs_rel_dir of a file that lay in the consumer's folder itself
			}
			if err := checkElement(element); err != nil {
				return fmt.Errorf("%q: %w", name, err)
			}
		}
		return nil
	}
	if strings.Contains(name, "/") {
		return fmt.Errorf("%q cannot be the name of a file in the folder: check name and the metadata in it, "+
			"or set subfolders: true", name)
	}
	return checkElement(name)
}

func checkElement(name string) error {
	reserved := ""
	for _, prefix := range []string{StagingRoot, ownersFolder, collectRoot} {
		if strings.HasPrefix(name, prefix) {
			reserved = prefix
		}
	}
	switch {
	case name == "", name == ".", !filepath.IsLocal(name),
		strings.ContainsAny(name, "/\x00"), strings.ContainsRune(name, filepath.Separator),
		osfile.Reserved(name):
		return fmt.Errorf("%q cannot be the name of a file in the folder: check name and the metadata in it", name)
	case reserved != "":
		return fmt.Errorf("%q cannot be the name of a file: names with %s are the producer's own", name, reserved)
	case len(name) > MaxName:
		return fmt.Errorf("%q cannot be the name of a file: %d bytes are too long, at most %d", name, len(name), MaxName)
	}
	return nil
}

var (
	interpolation = regexp.MustCompile(`\$\{!([^}]*)\}`)
	readsContent  = regexp.MustCompile(`\$\{![^}]*\b(this|json|content)\b`)
	reference     = regexp.MustCompile(`^(?:(?:meta|metadata)\("([^"\\]+)"\)|@"([^"\\]+)"|@(\w+))$`)
)

// inspectName reports whether a name template surely gives a message the same name each time, and whether that name has the message id in
// it. Only names that are made of text, the id and the metadata of a file are known to be stable: the term is another one after a
// takeover, and other metadata may come from anywhere.
func inspectName(template string) (stable, hasID bool) {
	for _, match := range interpolation.FindAllStringSubmatch(template, -1) {
		// A UUID of the id is as stable and as unique as the id.
		found := reference.FindStringSubmatch(strings.TrimSuffix(strings.TrimSpace(match[1]), `.uuid_v5("url")`))
		if found == nil {
			return false, false
		}
		switch key := found[1] + found[2] + found[3]; {
		case key == component.MetaMessageID:
			hasID = true
		case !strings.HasPrefix(key, "fs_"):
			return false, false
		}
	}
	return true, hasID
}

// secondName is the name that a file gets if its own is taken: order-3f09ac117b2e4d10.csv. It follows from key, so a repeat finds it.
func secondName(name, key string) string {
	dir, base := path.Split(name)
	stem, extension := base, path.Ext(base)
	if len(extension) < len(base) && len(extension) <= 32 {
		stem = strings.TrimSuffix(base, extension)
	} else {
		extension = ""
	}
	tag := "-" + digest(key)[:16]
	if room := MaxName - maxSuffix - len(tag) - len(extension); len(stem) > room {
		stem = strings.ToValidUTF8(stem[:room], "")
	}
	return dir + stem + tag + extension
}

// digest returns 32 hexadecimal digits that stand for a list of texts.
func digest(texts ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(texts, "\x00")))
	return hex.EncodeToString(sum[:16])
}

// RandomName returns 16 hexadecimal digits.
func RandomName() string {
	return hex.EncodeToString(binary.BigEndian.AppendUint64(nil, rand.Uint64()))
}

// join returns the name of something in a folder. It does not clean dir, which may be a UNC path.
func join(dir, name string) string {
	switch name = path.Clean(name); {
	case name == ".":
		return dir
	case dir == ".":
		return name
	}
	return strings.TrimSuffix(dir, "/") + "/" + name
}

// parent is the inverse of join.
func parent(name string) string {
	switch at := strings.LastIndexByte(name, '/'); at {
	case -1:
		return "."
	case 0:
		return "/"
	default:
		return name[:at]
	}
}
