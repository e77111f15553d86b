package interlok

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// databaseServices run one SQL statement for each message.
func databaseServices() map[string]service {
	write := func(s *scope, e *element) []step {
		e.only("iterates", "false")
		e.only("save-returned-keys", "false")
		return []step{sqlStep(s, e, e.required("statement"))}
	}
	return map[string]service{"jdbc-data-query-service": queryDatabase, "jdbc-raw-data-capture-service": write, "jdbc-data-capture-service": write}
}

func queryDatabase(s *scope, e *element) []step {
	holder := e
	if creator := e.child("statement-creator"); creator != nil {
		if _, found := choose(creator, "statement creator", map[string]bool{"jdbc-configured-sql-statement": true}); !found {
			return nil
		}
		holder = creator
	}
	query, translator := sqlStep(s, e, holder.required("statement")), e.required("result-set-translator")
	toMetadata, found := choose(translator, "result translator", map[string]bool{
		"jdbc-json-first-resultset-output": false, "jdbc-first-row-metadata-translator": true,
	})
	if !found {
		return nil
	}
	translator.only("column-name-style", "NoStyle", "LowerCase", "UpperCase")
	name := "name" + map[string]string{"LowerCase": ".lowercase()", "UpperCase": ".uppercase()"}[translator.text("column-name-style", "")]
	translator.differs("dates, times and binary values have the forms of the connector sql, not those of the JDBC driver")
	switch {
	case toMetadata:
	case name == "name":
		return []step{query}
	default:
		return []step{query, mapping("root = this.map_each(row -> row.map_each_key(name -> " + name + "))")}
	}
	prefix := quote(translator.ref("metadata-key-prefix", "JdbcDataQueryServiceOutput") + translator.ref("separator", "_"))
	return []step{{kind: "subflow", config: fields("processors", []step{query}, "join_mapping",
		`let row = @subflow_results.index(0).content.json_items().index(0).or("{}").json_fields()`+"\n"+
			"meta = metadata().assign($row.map_each(column -> column.value.or(\"\")).map_each_key(name -> "+prefix+" + "+name+"))")}}
}

// sqlToken matches what can contain or be a parameter: a string, a quoted name, a comment, or a placeholder of JDBC or Interlok.
var sqlToken = regexp.MustCompile(`'(?:[^']|'')*'|"[^"]*"|` + "`[^`]*`" + `|--.*|/\*(?s:.*?)\*/|\?|%message\{`)

// sqlStep translates a statement. A string that consists of one %message{} becomes a parameter, so that no value is read as SQL.
func sqlStep(s *scope, e, statement *element) step {
	config, parameters := sqlConnection(s, e.required("connection")), statementParameters(s, e)
	numbered := strings.HasPrefix(fmt.Sprint(config.values[0]), "postgres")
	var values []any
	text := sqlToken.ReplaceAllStringFunc(statement.ownText(), func(token string) string {
		switch inner := strings.Trim(token, "'"); {
		case token == "?" && len(parameters) > 0:
			values, parameters = append(values, parameters[0]), parameters[1:]
		case token == "?":
			statement.gap("the statement has more placeholders than the service has parameters")
		case inner != "" && placeholder.FindString(inner) == inner:
			values = append(values, expression(s, statement, inner))
		case strings.Contains(token, "%message{"):
			statement.gap("%%message{} is supported in a statement only as a whole string; use ? and a parameter")
			return token
		default:
			return token
		}
		if numbered {
			return "$" + strconv.Itoa(len(values))
		}
		return "?"
	})
	if len(parameters) > 0 {
		statement.gap("the statement has fewer placeholders than the service has parameters")
	}
	return step{kind: "sql", config: config.set("statement", strings.TrimSpace(text)).setIf(len(values) > 0, "values", values)}
}

// statementParameters returns Bloblang for each parameter of a service.
func statementParameters(s *scope, e *element) (values []string) {
	choose(e.child("parameter-applicator"), "parameter applicator", map[string]bool{"sequential-parameter-applicator": true})
	for _, parameter := range e.take(func(c *element) bool { return strings.HasSuffix(c.name, "statement-parameter") }) {
		conversion, _ := choose(parameter, "parameter", map[string]string{
			"jdbc-statement-parameter": "", "jdbc-string-statement-parameter": "", "jdbc-integer-statement-parameter": ".int64()",
			"jdbc-long-statement-parameter": ".int64()", "jdbc-short-statement-parameter": ".int64()", "jdbc-double-statement-parameter": ".number()",
		})
		parameter.ignore("name", "parameter-logger")
		parameter.only("query-class", "java.lang.String")
		parameter.only("convert-null", "false")
		source, kind := parameter.text("query-string", ""), parameter.required("query-type").ownText()
		value, known := map[string]string{
			"metadata": metadataValue(source), "payload": payloadText, "id": uniqueID, "constant": expression(s, parameter, source),
		}[kind]
		if !known {
			parameter.gap("the query-type %q is not supported", kind)
		}
		values = append(values, value+conversion)
	}
	return values
}
