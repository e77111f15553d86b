package offline

import (
	"errors"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Errors are judged by their text, because that is all that Benthos and the plugins return.
var (
	position  = regexp.MustCompile(`(?m)^(\S.*?):(\d+): `)
	component = regexp.MustCompile(`: (?:consumer|service|producer) \w+: `)
	// structural matches the errors that no value of a variable corrects.
	structural = regexp.MustCompile(`unknown (?:option|key|type)|not recognised|unrecognised (?:function|method)| is missing; | is given twice|` +
		`expected (?:query|line break|function argument|method|end quote|\W)|wrong number of arguments|there is no [\w ]+ resource "[^"\d]+"`)
	// nullValue matches the errors of a mapping that computes with null while it is parsed.
	nullValue = regexp.MustCompile(`got null|cannot \w+ types .*\bnull\b`)
	// malformed matches the errors that a value has whatever the other values are.
	malformed      = regexp.MustCompile(`: (?:want|expected) `)
	missingFile    = regexp.MustCompile(`no such file or directory|cannot find the (?:file|path) specified`)
	missingProgram = regexp.MustCompile(`exec: "([^"]+)"|cannot find (Saxon)`)
)

// Sort returns the errors in err that a node would report too. For each of the others, skipped describes what could not be checked.
// err should have the errors of one step at most.
func (g *Gaps) Sort(err error) (skipped []string, _ error) {
	texts := split(err)
	// A component that has rejected a stand-in may misjudge its other options: sql needs the URL for the dialect of a statement.
	misled := map[string]bool{}
	for _, text := range texts {
		if g.unknownIn(text) != nil {
			misled[component.FindString(text)] = true
		}
	}
	delete(misled, "")
	var faults []error
	for _, text := range texts {
		switch lack := g.lack(text); {
		case lack != "":
			skipped = append(skipped, position.FindString(text)+lack)
		case misled[component.FindString(text)] && !structural.MatchString(text) && !malformed.MatchString(text):
			skipped = append(skipped, text+" (this may depend on a variable)")
		default:
			faults = append(faults, errors.New(text))
		}
	}
	return skipped, errors.Join(faults...)
}

// split returns the text of each single error.
func split(err error) (texts []string) {
	if err == nil {
		return nil
	}
	if joined, is := err.(interface{ Unwrap() []error }); is {
		for _, inner := range joined.Unwrap() {
			texts = append(texts, split(inner)...)
		}
		return texts
	}
	for line := range strings.SplitSeq(err.Error(), "\n") {
		if len(texts) == 0 || position.MatchString(line) {
			texts = append(texts, line)
		} else {
			texts[len(texts)-1] += "\n" + line
		}
	}
	return texts
}

// lack returns the gap that explains an error, or "".
func (g *Gaps) lack(text string) string {
	if s := g.unknownIn(text); s != nil {
		return "the value of " + s.key + ", which has a variable"
	}
	if len(g.unsetInMappings) > 0 && nullValue.MatchString(text) {
		return "the mapping, because env() returns null for a variable that is not set here"
	}
	if program := missingProgram.FindStringSubmatch(text); program != nil {
		return "the step that runs " + program[1] + program[2] + ", which is not installed here"
	}
	for _, name := range g.nodeFiles {
		if missingFile.MatchString(text) && namesFile(text, name) {
			return "the file " + name + ", which is not here"
		}
	}
	return ""
}

func namesFile(text, name string) bool {
	base := filepath.Base(name) + ": "
	return strings.Contains(text, " "+base) || strings.Contains(filepath.ToSlash(text), "/"+base)
}

// unknownIn returns the setting that an error is about, if its value is unknown. An error has the line of its setting, or that of the
// component above it. Errors of Benthos name no setting.
func (g *Gaps) unknownIn(text string) *setting {
	at := position.FindStringSubmatch(text)
	if at == nil || structural.MatchString(text) {
		return nil
	}
	line, _ := strconv.Atoi(at[2])
	var inLine, named []setting
	for _, s := range g.settings {
		if filepath.Base(s.file) != filepath.Base(at[1]) || s.last < line {
			continue
		}
		if s.first <= line {
			inLine = append(inLine, s)
		}
		isNamed := strings.Contains(text, ": "+s.key+": ") || strings.Contains(text, "."+s.key+": ")
		if isNamed && (len(named) == 0 || s.first <= line) {
			named = append(named, s)
		}
	}
	candidates := inLine
	if len(named) > 0 {
		candidates = named
	}
	if i := slices.IndexFunc(candidates, func(s setting) bool { return s.unknown }); i >= 0 {
		return &candidates[i]
	}
	return nil
}
