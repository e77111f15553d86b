package xpath

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/dom"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/internal/xmltest"
)

// TestAgainstLibxml2 evaluates generated expressions on generated documents, here and with xmllint. The generator leaves out the places
// where libxml2 departs from the standard; TestExpressions covers those.
func TestAgainstLibxml2(t *testing.T) {
	xmltest.Require(t, "xmllint")
	const perDocument, separator = 60, "␞"
	compared, selecting := 0, 0
	for seed := range xmltest.Cases(100) {
		g := generator{xmltest.NewGenerator(seed)}
		// libxml2 takes a comment in the DTD for a node, and finds an instruction without data unequal to an empty element.
		text := strings.NewReplacer("<!-- ]> -->", "", "<?other?>", "<?other 2?>", "<?end?>", "<?end x?>").Replace(g.Document())
		doc, err := dom.Parse(text)
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		var sources, probes []string
		var results []any
		for range perDocument {
			source := g.any(3)
			result, err := evaluate(doc, source, map[string]string{"": "", "o": "urn:o", "n": "urn:p"})
			if err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			sources, results, probes = append(sources, source), append(results, result), append(probes, probe(source, result))
		}
		query := "concat(" + strings.Join(probes, ",'"+separator+"',") + ",'" + separator + "')"
		answers := strings.Split(xmltest.Run(t, text, "xmllint", "--nocdata", "--noent", "--dtdattr", "--xpath", query, "-"), separator)
		for i, result := range results {
			if got := describe(doc, result); got != answers[i] && !closeTo(result, answers[i]) {
				t.Errorf("seed %d: %s\n    here: %q\n libxml2: %q\ndocument: %q", seed, sources[i], got, answers[i], text)
			}
			if nodes, _ := result.([]Node); len(nodes) > 0 {
				selecting++
			}
			compared++
		}
	}
	t.Logf("compared %d expressions, of which %d selected nodes", compared, selecting)
	if selecting < compared/10 {
		t.Error("too few expressions select anything")
	}
}

// probedNodes is how many nodes of a result are compared, besides the last one and their number.
const probedNodes = 3

var prefixedName = regexp.MustCompile(`\b([on]):([a-z]+|\*)`)

// probe returns the arguments of concat() that make libxml2 print what describe returns.
func probe(source string, result any) string {
	// xmllint has no option to bind prefixes.
	source = prefixedName.ReplaceAllStringFunc(source, func(name string) string {
		prefix, local, _ := strings.Cut(name, ":")
		test := "*[namespace-uri()='" + map[string]string{"o": "urn:o", "n": "urn:p"}[prefix] + "']"
		if local != "*" {
			test += "[local-name()='" + local + "']"
		}
		return test
	})
	nodes, is := result.([]Node)
	if !is {
		return "string(" + source + ")"
	}
	args := "count(" + source + ")"
	for _, i := range probedPositions(nodes) {
		args += fmt.Sprintf(",'|',name((%s)[%d]),'=',(%[1]s)[%d]", source, i+1)
	}
	return args
}

func probedPositions(nodes []Node) (positions []int) {
	for i := range nodes {
		if i < probedNodes || i == len(nodes)-1 {
			positions = append(positions, i)
		}
	}
	return positions
}

func describe(doc *dom.Document, result any) string {
	switch result := result.(type) {
	case []Node:
		text := strconv.Itoa(len(result))
		for _, i := range probedPositions(result) {
			text += "|" + result[i].name(doc).Qualified + "=" + result[i].Value(doc)
		}
		return text
	case float64:
		return FormatNumber(result)
	default:
		return fmt.Sprint(result)
	}
}

// closeTo allows for libxml2 printing numbers with 15 digits.
func closeTo(result any, answer string) bool {
	got, is := result.(float64)
	want, err := strconv.ParseFloat(answer, 64)
	return is && err == nil && math.Abs(got-want) <= 1e-12*math.Abs(want)
}

// generator makes expressions. The argument of its methods limits their depth.
type generator struct{ xmltest.Generator }

// from picks a template and fills it: N is a node-set, D a number, S a string, B a boolean, and X any of them.
func (g generator) from(depth int, templates ...string) string {
	var out strings.Builder
	for _, r := range g.Pick(templates...) {
		if fill := map[rune]func(int) string{'N': g.nodes, 'D': g.number, 'S': g.text, 'B': g.boolean, 'X': g.any}[r]; fill != nil {
			out.WriteString(fill(depth - 1))
		} else {
			out.WriteRune(r)
		}
	}
	return out.String()
}

func (g generator) any(depth int) string { return g.from(depth+1, "N", "N", "N", "D", "S", "B") }

func (g generator) nodes(depth int) string {
	if depth > 0 && g.IntN(4) == 0 {
		return g.from(depth, "N | N", "(N | N)", "(N)[1]", "(N)[2]", "(N)[last()]", "(N)[B]", "(N)/..", "(N)//b", "(N | N)/@x", "id(//@xml:id)", "(N)[position() > 1][1]")
	}
	path := g.Pick("//", "//", "//", "//", "/*/", "", "", ".//") + g.step(depth)
	for range g.IntN(3) * g.IntN(2) {
		path += g.Pick("/", "/", "//") + g.step(depth)
	}
	return path + g.Pick("", "", "", "", "", "/@x", "/@*", "/@o:*", "/attribute::y/..", "/@x/ancestor::*", "/text()", "/..", "/.")
}

func (g generator) step(depth int) string {
	test := g.Pick("a", "b", "c", "*", "*", "*", "node()", "node()", "text()", "o:*", "o:a", "n:b", "größe", "comment()", "processing-instruction()", "processing-instruction('pi')")
	step := g.Pick("", "", "", "", "", "", "", "child::", "self::", "parent::", "descendant::", "descendant-or-self::", "ancestor::", "ancestor-or-self::",
		"following-sibling::", "preceding-sibling::", "self::*/following::", "self::*/preceding::") + test
	for depth > 0 && g.IntN(3) == 0 {
		step += "[" + g.from(depth, "1", "2", "last()", "last() - 1", "position() < 3", "position() mod 2 = 0", "position() = last()", "@x", "B", "B", "X", ". = S", ". > D",
			"lang('en')", "string-length() > 2", "number() = 2", "normalize-space()", "name() = 'b'", "count(*)") + "]"
	}
	return step
}

func (g generator) number(depth int) string {
	if depth <= 0 {
		return g.Pick("0", "1", "2", "3", "5", "1.5", ".5", "2.", "-1", "-2.5", "1e1", "(0 div 0)", "(1 div 0)")
	}
	return g.from(depth, "count(N)", "count(N)", "sum(N)", "sum((N)[. > 0])", "number(X)", "string-length(S)", "floor(X)", "ceiling(X)", "round(X)", "round(D div 2)",
		"D + D", "D - D * D", "(X) * (X)", "D div D", "D mod D", "-(X)", "- - D", "(X) + 1")
}

func (g generator) text(depth int) string {
	if depth <= 0 {
		return g.Pick("''", "'a'", "'b'", "'abc'", `"2"`, "' 5 '", "'ü😀'", "' '", "'aab'", "'1'", `"it's"`)
	}
	return g.from(depth, "string(N)", "string(N)", "string(B)", "string(count(N) div 4)", "concat(S, N, S)", "name(N)", "local-name(N)", "namespace-uri(N)", "normalize-space(N)",
		"substring(N, D)", "substring(S, D, D)", "substring(S, '2', true())", "substring-before(N, S)", "substring-after(N, S)", "translate(N, S, S)", "translate(S, 'abca ', 'üy')")
}

func (g generator) boolean(depth int) string {
	if depth <= 0 {
		return g.Pick("true()", "false()", "@x > 1", "boolean(b)")
	}
	if g.IntN(2) == 0 {
		return g.from(depth, "(X) "+g.Pick("=", "=", "!=", "<", "<=", ">", ">=")+" (X)")
	}
	return g.from(depth, "not(X)", "boolean(X)", "B and B", "B or B and B", "(X) or (X)", "contains(N, S)", "contains(S, N)", "starts-with(N, S)", "N = N", "N != N", "N > D", "D < D = B")
}
