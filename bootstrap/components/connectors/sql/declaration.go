package sql

import (
	"context"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/plugins/component"
)

func declareConsumer(options *component.Config, _ component.Env) component.Declaration {
	address := options.String("url")
	return component.Declaration{
		Claim: &component.Claim{
			Kind: "rows", Option: "where", Servers: []string{address}, DefaultPorts: []string{"5432", "3306"},
			Names: []string{strings.ToLower(options.String("table")) + databaseIn(address)}, Conditions: conditionsOf(options.String("where")),
		},
		SurveysWorkflow: true,
		OffersLatest:    true,
		Origin:          component.OriginOf([]component.OriginField{{Label: "table ", Metadata: "sql_table"}, {Label: ", key ", Metadata: "sql_key"}}),
	}
}

// readingStatement matches a query. If it calls a function that writes, the service records its keys as the producer does.
var readingStatement = regexp.MustCompile(`(?i)^[\s(]*(select|with)\b`)

// isQuery is a stricter readingStatement.
func isQuery(text string) bool {
	return readingStatement.MatchString(text) && !writeWord.MatchString(text)
}

func declareService(options *component.Config, env component.Env) component.Declaration {
	declared := declareStatement(options, env)
	declared.ReadsOnly, declared.SetsField = readingStatement.MatchString(declared.Statement), options.Has("field")
	if options.Has("statements") {
		declared.ReadsOnly = !slices.ContainsFunc(textsIn(options), func(text string) bool { return !isQuery(text) })
	}
	if !declared.ReadsOnly {
		declared.Tables = nil
	}
	return declared
}

func declareProducer(options *component.Config, env component.Env) component.Declaration {
	declared := declareStatement(options, env)
	declared.Receiver = &component.Receiver{Kind: "sql", Places: func(ctx context.Context) []string { return related(ctx, env.Adapter, env.Path) }}
	declared.Place = writtenTables(declared.Statement)
	if !options.Bool("own-tables") {
		declared.Notes = []string{noteOnUntracked}
	}
	return declared
}

var (
	literalOrComment = regexp.MustCompile(`(?s)'[^']*'|--[^\n]*|/\*.*?\*/`)
	writtenTable     = regexp.MustCompile(`(?i)(?:^|[;()])\s*(?:(?:insert|replace|merge)\s+(?:ignore\s+)?into|update|delete\s+from|call)\s+(?:only\s+)?([^\s();]+)`)
	nameQuotes       = strings.NewReplacer(`"`, "", "`", "")
)

// writtenTables lists the tables that statements change, and the procedures that they call. It is for people, and may miss some.
func writtenTables(statements string) string {
	var names []string
	for _, match := range writtenTable.FindAllStringSubmatch(literalOrComment.ReplaceAllString(statements, " "), -1) {
		if name := nameQuotes.Replace(match[1]); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}

const noteOnUntracked = "with own-tables: false it cannot remove duplicates or fence: after a takeover or a lost response a message may be written twice, " +
	`and an old master may write late; give the table a unique key, for example on meta("sql_key"), and let the statement skip a row that exists`

func declareStatement(options *component.Config, env component.Env) component.Declaration {
	return component.Declaration{
		Statement: strings.Join(textsIn(options), "\n;"), RowOption: "values", LenientRows: !options.Bool("strict"),
		Tables: func(ctx context.Context) ([]string, bool) { return Tables(ctx, env.Adapter, env.Path) },
	}
}

var loginInURL = regexp.MustCompile(`://[^/@]*@`)

// databaseIn returns the parameters of a URL that choose a database.
func databaseIn(address string) (database string) {
	_, query, _ := strings.Cut(loginInURL.ReplaceAllString(address, ""), "?")
	parameters, _ := url.ParseQuery(query) // the constructor has checked it
	for _, name := range []string{"host", "port", "socket", "dbname", "search_path", "options"} {
		database += " " + parameters.Get(name)
	}
	return database
}

var whereToken = regexp.MustCompile(`'[^']*'|\w+|\S`)

// conditionsOf splits a where clause at each "and" outside of parentheses, and normalises the pieces.
func conditionsOf(where string) []string {
	conditions, depth := []string{""}, 0
	for _, token := range whereToken.FindAllString(where, -1) {
		if token[0] != '\'' {
			token = strings.ToLower(token)
		}
		depth += map[string]int{"(": 1, ")": -1}[token]
		if token == "and" && depth == 0 {
			conditions = append(conditions, "")
		} else {
			conditions[len(conditions)-1] += token + " "
		}
	}
	return conditions
}
