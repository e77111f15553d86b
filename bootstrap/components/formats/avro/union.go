package avro

import (
	"encoding/json"
	"slices"
	"strings"
)

// form is a type of JSON.
type form int

const (
	formNone form = iota
	formNull
	formBoolean
	formNumber
	formString
	formArray
	formObject
	formCount
)

func (f form) String() string {
	return [...]string{"nothing", "null", "a boolean", "a number", "a string", "a list", "an object"}[f]
}

// formOf returns the form of parsed JSON.
func formOf(value any) form {
	switch value.(type) {
	case nil:
		return formNull
	case bool:
		return formBoolean
	case json.Number:
		return formNumber
	case string:
		return formString
	case []any:
		return formArray
	case map[string]any:
		return formObject
	}
	return formNone
}

// forms returns the usual form of a type's values, and the form of the values that do not fit that: NaN is a string, and a time beyond the
// year 9999 is a number.
func (s *schema) forms() (usual, rare form) {
	if _, isTime := clocks[s.logical]; isTime {
		return formString, formNumber
	}
	switch s.logical {
	case "decimal", "big-decimal":
		return formNumber, formNone
	case "duration":
		return formObject, formNone
	}
	switch s.base {
	case "null":
		return formNull, formNone
	case "boolean":
		return formBoolean, formNone
	case "int", "long":
		return formNumber, formNone
	case "float", "double":
		return formNumber, formString
	case "array":
		return formArray, formNone
	case "record", "map":
		return formObject, formNone
	}
	return formString, formNone
}

// union decides which values of a union are plain in JSON, and which are wrapped in an object with the name of their branch. A value is
// plain only if its form identifies the branch, so that writing it again gives the same branch.
type union struct {
	branches []*schema
	// usual and rare have the indexes of the branches with each form.
	usual, rare [formCount][]int
	// wraps is set if some values are wrapped.
	wraps bool
	// hidesWrappers is set if the plain value of a branch could be taken for a wrapper.
	hidesWrappers bool
}

func newUnion(branches []*schema) *union {
	u := &union{branches: branches}
	for i, branch := range branches {
		usual, rare := branch.forms()
		u.usual[usual], u.rare[rare] = append(u.usual[usual], i), append(u.rare[rare], i)
	}
	for f := formNull; f < formCount; f++ {
		u.wraps = u.wraps || len(u.usual[f])+len(u.rare[f]) > 1
	}
	if objects := u.usual[formObject]; len(objects) == 1 {
		only := branches[objects[0]]
		u.hidesWrappers = only.base != "record" || slices.ContainsFunc(branches, func(branch *schema) bool { return only.hasField(branch.name) })
	}
	return u
}

// candidates returns the indexes of the branches to which a plain value of this form may belong.
func (u *union) candidates(f form) []int {
	if len(u.usual[f]) > 0 {
		return u.usual[f]
	}
	return u.rare[f]
}

// isPlain reports whether a value of this form needs no wrapper in this branch.
func (u *union) isPlain(branch int, f form) bool {
	if f == formObject && u.wraps && u.hidesWrappers {
		return false
	}
	candidates := u.candidates(f)
	return len(candidates) == 1 && candidates[0] == branch
}

// unwrap returns the branch that a wrapper names, and the value inside it.
func (u *union) unwrap(value any) (branch int, inner any, isWrapper bool) {
	object, _ := value.(map[string]any)
	if len(object) != 1 || u.hidesWrappers && !u.wraps {
		return 0, nil, false
	}
	for i, candidate := range u.branches {
		if inner, found := object[candidate.name]; found {
			return i, inner, true
		}
	}
	return 0, nil, false
}

// names lists some branches for an error.
func (u *union) names(indexes []int) string {
	names := make([]string, len(indexes))
	for i, index := range indexes {
		names[i] = u.branches[index].name
	}
	return strings.Join(names, ", ")
}

func (u *union) String() string {
	names := make([]string, len(u.branches))
	for i, branch := range u.branches {
		names[i] = branch.name
	}
	return strings.Join(names, ", ")
}
