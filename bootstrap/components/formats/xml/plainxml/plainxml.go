// Package plainxml converts between JSON and XML by the convention of the Java library org.json: each key is an element, an array is a
// repeated element, attributes are keys like any other, and the key content is the text of its element.
package plainxml

import (
	"cmp"
	"fmt"
	"regexp"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/jsontree"
)

const textKey = "content"

// alsoEscaped matches what org.json escapes in a string although JSON does not require it.
var alsoEscaped = regexp.MustCompile(`</|[\x{80}-\x{9f}\x{2000}-\x{20ff}]`)

// asText returns a string as it is, and any other value as JSON.
func asText(value any) string {
	if text, is := value.(string); is {
		return text
	}
	return alsoEscaped.ReplaceAllStringFunc(jsontree.Text(value), func(found string) string {
		if found == "</" {
			return `<\/`
		}
		r, _ := utf8.DecodeRuneInString(found)
		return fmt.Sprintf(`\u%04x`, r)
	})
}

// orderKeys sorts the keys of all objects in a value as Java's HashMap does. org.json writes them in that order, and stylesheets and
// schemas that were written for its output can depend on it.
func orderKeys(value any) {
	for _, child := range jsontree.Children(value) {
		orderKeys(child)
	}
	object, is := value.(*jsontree.Object)
	if !is {
		return
	}
	keys, buckets := object.Keys(), 16
	for len(keys) > buckets/4*3 {
		buckets *= 2
	}
	rank := make(map[string]int, len(keys))
	for i, key := range keys {
		var hash uint32
		for _, unit := range utf16.Encode([]rune(key)) {
			hash = 31*hash + uint32(unit)
		}
		rank[key] = int((hash^hash>>16)&uint32(buckets-1))*len(keys) + i
	}
	object.SortKeys(func(a, b string) int { return cmp.Compare(rank[a], rank[b]) })
}
