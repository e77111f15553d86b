package methods

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/redpanda-data/benthos/v4/public/bloblang"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/jsontree"
)

const xmlNameStart = `A-Z_a-z\x{C0}-\x{D6}\x{D8}-\x{F6}\x{F8}-\x{2FF}\x{370}-\x{37D}\x{37F}-\x{1FFF}\x{3001}-\x{D7FF}`

var (
	startsXMLName = regexp.MustCompile(`^[` + xmlNameStart + `]`)
	notInXMLName  = regexp.MustCompile(`[^` + xmlNameStart + `0-9.\-\x{B7}\x{300}-\x{36F}]`)
	notInXML      = regexp.MustCompile(`[\x00-\x08\x0B\x0C\x0E-\x1F\x{FFFE}\x{FFFF}]`)
	xmlEscapes    = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", "\r", "&#13;")
)

// xmlRows writes a table as XML, with an element for each row and each cell.
type xmlRows struct {
	root, row string
	// cell is followed by its position in the name of a cell whose row is an array.
	cell string
	// spell changes the case of a name.
	spell func(string) string
	// strip removes the characters that XML cannot contain, which are otherwise an error.
	strip bool
}

func rowsToXML() method {
	return method{params(
		bloblang.NewStringParam("root"), bloblang.NewStringParam("row"),
		bloblang.NewStringParam("names").Default("keep"), bloblang.NewBoolParam("strip").Default(false), bloblang.NewStringParam("cell").Default("cell-"),
	), func(args *bloblang.ParsedParams) (bloblang.Method, error) {
		root, row, err := stringArguments(args, "root", "row")
		names, namesErr := args.GetString("names")
		strip, stripErr := args.GetBool("strip")
		cell, cellErr := args.GetString("cell")
		spell := map[string]func(string) string{"keep": strings.Clone, "lower": strings.ToLower, "upper": strings.ToUpper}[names]
		if spell == nil {
			namesErr = fmt.Errorf("names is %q; want keep, lower or upper", names)
		}
		if err := errors.Join(err, namesErr, stripErr, cellErr); err != nil {
			return nil, err
		}
		return onJSON(xmlRows{root: root, row: row, cell: cell, spell: spell, strip: strip}.write).build(args)
	}}
}

// name returns a valid name of an element.
func (x xmlRows) name(text string) string {
	if text = strings.TrimSpace(text); !startsXMLName.MatchString(text) {
		text = "_" + text
	}
	return notInXMLName.ReplaceAllString(x.spell(text), "_")
}

func (x xmlRows) write(document any) (any, error) {
	rows, is := document.(*jsontree.Array)
	if !is {
		return nil, errors.New("the JSON is not an array of rows")
	}
	var out strings.Builder
	root, row, names := x.name(x.root), x.name(x.row), map[string]string{}
	out.WriteString(`<?xml version="1.0" encoding="UTF-8"?>` + "\n<" + root + ">")
	for i, item := range rows.Items {
		cells, is := item.(*jsontree.Object)
		if array, isArray := item.(*jsontree.Array); isArray {
			cells = &jsontree.Object{}
			for n, value := range array.Items {
				cells.Set(x.cell+strconv.Itoa(n+1), value)
			}
		} else if !is {
			return nil, fmt.Errorf("row %d is neither a JSON object nor an array", i+1)
		}
		out.WriteString("<" + row + ">")
		for _, key := range cells.Keys() {
			value, _ := cells.Get(key)
			text, _ := textOrNull(value).(string)
			if x.strip {
				text = notInXML.ReplaceAllString(text, "")
			} else if found := notInXML.FindString(text); found != "" {
				return nil, fmt.Errorf("row %d, %.100q: XML cannot contain the character %q", i+1, key, found)
			}
			if names[key] == "" {
				names[key] = x.name(key)
			}
			out.WriteString("<" + names[key] + ">" + xmlEscapes.Replace(text) + "</" + names[key] + ">")
		}
		out.WriteString("</" + row + ">")
		if err := budget.CheckSize(int64(out.Len())); err != nil {
			return nil, err
		}
	}
	return out.String() + "</" + root + ">", nil
}
