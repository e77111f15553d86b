package cli

import (
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/understudy-ha/understudy/bootstrap/config"
	"github.com/understudy-ha/understudy/bootstrap/node"
	"github.com/understudy-ha/understudy/internal/property"
	"github.com/understudy-ha/understudy/internal/redact"
)

// Usage is the line that every error of the command line ends with.
const Usage = "usage: bootstrap [-Dkey=value] [-agent:NAME[=OPTIONS]] [-cp FOLDER[:FOLDER]] [-Xmx512m] " +
	"[-witness] [-configcheck] [bootstrap.properties] [-- PROGRAM ARGS | COMMAND ...]"

// ToolOptions is the environment variable whose options are inserted before those of the command line.
const ToolOptions = "BOOTSTRAP_TOOL_OPTIONS"

// Args is a command line in the JVM's style, so that a start script for Interlok runs with bootstrap in place
// of java.
type Args struct {
	// Command is the subcommand, empty to run a node; Rest are its own arguments.
	Command string
	Rest    []string

	// Defines are the -D options in order.
	Defines []config.Define
	// Agents are those of -agent: and -javaagent: in order. The weaver is built in and not among them.
	Agents []node.Agent
	// Factories are plugins to load beside those of profiler.plugin.factory: failover, for --failover.
	Factories []string
	// Search is the config search path: the folders of the class path.
	Search []string
	// MemoryLimit is -Xmx in bytes; 0 if there is none.
	MemoryLimit int64
	// File is the properties file; empty for the default.
	File string

	Version, Help, ConfigCheck bool
	// Offline limits ConfigCheck to what needs no node.
	Offline bool
	// PluginDebug is the plugin named by -plugin-debug. The program then prints how to debug it, and starts nothing.
	PluginDebug string
	// Witness: the node only votes.
	Witness bool

	// Program is the workload's command line: the arguments after --.
	Program []string

	// Warnings name the options that mean something to a JVM only.
	Warnings []string
}

// Parse reads the arguments, without the program's name, and before them toolOptions, the value of
// BOOTSTRAP_TOOL_OPTIONS, which is split as a JVM splits JAVA_TOOL_OPTIONS: at blanks, except within single or
// double quotes. The error joins all that was wrong and ends with Usage.
func Parse(args []string, toolOptions string) (Args, error) {
	p := parser{onlyOptions: true}
	words, err := property.SplitWords(toolOptions)
	if err != nil {
		p.fault("%w", err)
	}
	p.words = words
	p.parse()
	p.words, p.onlyOptions = args, false
	p.parse()
	if len(p.faults) > 0 {
		var secrets redact.Secrets
		secrets.Add(append(redact.InProperty(toolOptions), redact.InCommand(args)...)...)
		return Args{}, secrets.Error(errors.Join(append(p.faults, errors.New(Usage))...))
	}
	return p.args, nil
}

type parser struct {
	args   Args
	words  []string
	faults []error
	// onlyOptions is set while parsing BOOTSTRAP_TOOL_OPTIONS, which may not contain a file or a command.
	onlyOptions bool
}

func (p *parser) fault(format string, args ...any) {
	err := fmt.Errorf(format, args...)
	if p.onlyOptions {
		err = fmt.Errorf("%s: %w", ToolOptions, err)
	}
	p.faults = append(p.faults, err)
}

func (p *parser) parse() {
	for len(p.words) > 0 {
		word := p.words[0]
		p.words = p.words[1:]
		switch {
		case word == "":
			// An unset variable in quotes.
		case word == "--" && p.args.Command == "init": // The program's own -D and -cp are not this node's.
			p.args.Rest, p.words = append(append(p.args.Rest, word), p.words...), nil
		case p.args.Command != "":
			p.commandWord(word)
		case word == "--" && !p.onlyOptions:
			p.program()
		case strings.HasPrefix(word, "-"):
			if !p.shared(word) {
				p.option(word)
			}
		default:
			p.word(word)
		}
	}
}

// commandWord handles an argument after a subcommand. All belong to the subcommand, except the options that select the node.
func (p *parser) commandWord(word string) {
	if word == "-help" { // as without a command
		word = "--help"
	}
	if !p.shared(word) {
		p.args.Rest = append(p.args.Rest, word)
	}
}

// shared handles the options that a subcommand has in common with a start.
func (p *parser) shared(word string) bool {
	flag, value, hasValue := strings.Cut(word, "=")
	switch {
	case strings.HasPrefix(word, "-D"):
		p.define(strings.TrimPrefix(word, "-D"))
	case flag == "-cp" || flag == "-classpath" || flag == "--class-path":
		if !hasValue {
			value, hasValue = p.next()
		}
		if !hasValue {
			p.fault("%s needs a path: %s FOLDER[%cFOLDER]", word, flag, filepath.ListSeparator)
			return true
		}
		p.classPath(value)
	default:
		return false
	}
	return true
}

// option handles the options of a start.
func (p *parser) option(word string) {
	switch {
	case strings.HasPrefix(word, "-agent:"):
		p.agent(strings.TrimPrefix(word, "-agent:"))
	case strings.HasPrefix(word, "-javaagent:"):
		p.javaAgent(strings.TrimPrefix(word, "-javaagent:"))
	case strings.HasPrefix(word, "-Xmx"):
		p.memory(strings.TrimPrefix(word, "-Xmx"))
	case word == "-jar":
		// java -jar lib/interlok-boot.jar --failover bootstrap.properties
		if _, ok := p.next(); !ok {
			p.fault("-jar needs a file; bootstrap takes its place, so leave both out")
		}
	case word == "-plugin-debug" || word == "--plugin-debug":
		p.pluginDebug(word)
	case onlyForJVM(word):
		if takesWord(word) {
			value, _ := p.next()
			word += " " + value
		}
		if p.onlyOptions {
			word = ToolOptions + ": " + word
		}
		p.args.Warnings = append(p.args.Warnings, word+" is for a JVM and is ignored")
	default:
		p.switchOn(word)
	}
}

func (p *parser) pluginDebug(word string) {
	name, ok := p.next()
	if !ok || !isFileName(name) {
		p.fault("%s needs the name of a plugin in lib: %s NAME", word, word)
		return
	}
	p.args.PluginDebug = name
}

func (p *parser) switchOn(word string) {
	switch word {
	case "-version", "--version":
		p.args.Version = true
	case "-h", "-help", "--help", "-?":
		p.args.Help = true
	case "-configcheck", "--configcheck":
		p.args.ConfigCheck = true
	case "-offline", "--offline":
		p.args.Offline = true
	case "-failover", "--failover":
		p.failover()
	case "-witness", "--witness":
		// A witness exists only for the election, so it loads that plugin without a profiler.properties.
		p.args.Witness = true
		p.failover()
	default:
		p.fault("unknown option %s", word)
	}
}

// word handles what is not an option: a subcommand, a main class, a properties file.
func (p *parser) word(word string) {
	switch {
	case p.onlyOptions:
		p.fault("%q is not an option; files and commands belong on the command line", word)
	case strings.HasSuffix(word, "SimpleBootstrap"):
		// Interlok 3.3 and later has a main class of its own for failover.
		if strings.HasPrefix(word, "com.adaptris.failover.") {
			p.failover()
		}
	case p.args.File != "":
		p.fault("%q: a properties file is already named, %q; name only one", word, p.args.File)
	case strings.ContainsAny(word, `./\`):
		p.args.File = word
	default:
		p.args.Command = word
	}
}

// program takes the rest of the command line as the workload, as it is.
func (p *parser) program() {
	p.args.Program, p.words = p.words, nil
	if len(p.args.Program) == 0 || p.args.Program[0] == "" {
		p.fault("-- needs a program after it: bootstrap bootstrap.properties -- PROGRAM ARGS")
	}
}

func (p *parser) failover() {
	if !slices.Contains(p.args.Factories, property.Failover) {
		p.args.Factories = append(p.args.Factories, property.Failover)
	}
}

func (p *parser) next() (string, bool) {
	if len(p.words) == 0 {
		return "", false
	}
	word := p.words[0]
	p.words = p.words[1:]
	return word, true
}

func (p *parser) define(text string) {
	key, value, _ := strings.Cut(text, "=")
	if key == "" {
		p.fault("-D%s has no key; want -Dkey=value", text)
		return
	}
	define := config.Define{Key: key, Value: value}
	if p.onlyOptions {
		define.From = ToolOptions
	}
	p.args.Defines = append(p.args.Defines, define)
}

func (p *parser) agent(text string) {
	name, options, _ := strings.Cut(text, "=")
	if !isFileName(name) {
		p.fault("-agent:%s: want the name of a plugin in lib, as in -agent:NAME or -agent:NAME=OPTIONS", text)
		return
	}
	p.load(node.Agent{Name: name, Options: options})
}

// load adds an agent. A plugin runs once, so a second list of options for it is a mistake.
func (p *parser) load(agent node.Agent) {
	for _, other := range p.args.Agents {
		if other.Name == agent.Name {
			if other.Options != agent.Options {
				p.fault("agent %s is given twice, with the options %q and %q; name it once", agent.Name, other.Options, agent.Options)
			}
			return
		}
	}
	p.args.Agents = append(p.args.Agents, agent)
}

// javaAgent takes a path to a jar. AspectJ's weaver is built in, and always on.
func (p *parser) javaAgent(text string) {
	path, options, _ := strings.Cut(text, "=")
	name := path[strings.LastIndexAny(path, `/\`)+1:]
	if strings.Contains(name, "aspectjweaver") {
		return
	}
	name = strings.TrimSuffix(name, ".jar")
	if !isFileName(name) {
		p.fault("-javaagent:%s: want a path, as in -javaagent:lib/NAME.jar or -javaagent:lib/NAME.jar=OPTIONS", text)
		return
	}
	p.load(node.Agent{Name: name, Options: options})
}

// isFileName keeps an agent inside the lib folder.
func isFileName(name string) bool {
	odd := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("._-", r)
	}
	return name != "" && name[0] != '.' && !strings.ContainsFunc(name, odd)
}

// classPath sets the search path to the folders of a class path, replacing an earlier one. Jars are ignored, because plugins come from the
// lib folder. An empty item means the working folder, unless the path has no other folder: a start script with
// MYCLASSPATH=$MYCLASSPATH:$jar produces such an item by accident.
func (p *parser) classPath(path string) {
	p.args.Search = nil
	named := false
	for _, item := range filepath.SplitList(path) {
		lower := strings.ToLower(item)
		switch {
		case strings.HasSuffix(lower, ".jar"), strings.HasSuffix(lower, ".zip"), strings.HasSuffix(lower, "*"):
		case item == "":
			p.args.Search = append(p.args.Search, ".")
		default:
			p.args.Search = append(p.args.Search, item)
			named = true
		}
	}
	if !named {
		p.args.Search = nil
	}
}

func (p *parser) memory(size string) {
	digits := strings.TrimRight(size, "kKmMgGtT")
	shift := 0
	if len(size) > len(digits) {
		shift = 10 * (1 + strings.IndexByte("kmgt", size[len(digits)]|0x20))
	}
	n, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || n <= 0 || len(size)-len(digits) > 1 || n > math.MaxInt64>>shift {
		p.fault("-Xmx%s: want a size in bytes, or with k, m or g, as in -Xmx1024m", size)
		return
	}
	p.args.MemoryLimit = n << shift
}

// onlyForJVM reports whether an option applies only to a JVM, and is therefore ignored.
func onlyForJVM(word string) bool {
	flag := word
	if end := strings.IndexAny(word, ":="); end >= 0 {
		flag = word[:end]
	}
	switch flag {
	case "-server", "-client", "-d64", "-d32", "-showversion", "--show-version", "-agentlib", "-agentpath", "-verbose", "-splash",
		"--enable-preview", "--illegal-access", "--finalization", "--sun-misc-unsafe-memory-access",
		"-ea", "-enableassertions", "-da", "-disableassertions", "-esa", "-enablesystemassertions", "-dsa", "-disablesystemassertions":
		return true
	}
	return strings.HasPrefix(word, "-X") || takesWord(flag)
}

// takesWord reports whether a JVM module option takes the next argument as its value, which it does unless it contains =.
func takesWord(word string) bool {
	switch word {
	case "--add-opens", "--add-exports", "--add-modules", "--add-reads", "--limit-modules", "--patch-module", "--module-path", "-p",
		"--upgrade-module-path", "--enable-native-access":
		return true
	}
	return false
}
