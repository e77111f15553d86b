package cli

// startOption is an option for the start of a node, as the help, the manual page and the completions of shells show it. Parse reads them.
type startOption struct {
	// name is the option as it is typed. value is its placeholder, which begins with a space if it is a separate argument.
	name, value string
	meaning     string
}

// startOptions are all options for starting a node, except the JVM options that Parse ignores.
var startOptions = []startOption{
	{"-D", "key=value", "overrides a property; any key"},
	{"-agent:", "NAME[=OPTIONS]", "loads lib/NAME and attaches its hooks to the adapter; may be repeated"},
	{"-javaagent:", "PATH", "the same for a path to a jar; aspectjweaver is built in"},
	{"-cp", " FOLDER[:FOLDER]", "where configuration files are looked for; default config, then the working folder"},
	{"-Xmx", "512m", "soft limit of the memory"},
	{"--failover", "", "as profiler.plugin.factory=failover"},
	{"-witness", "", "votes in a cluster with failover.members, never leads; needs no adapter and no mirror"},
	{"-configcheck", "", "checks the configuration and the plugins' files, starts nothing"},
	{"-offline", "", "with -configcheck: needs no folders, servers or secrets of a node"},
	{"-plugin-debug", " NAME", "explains how to run a plugin under a debugger, starts nothing"},
	{"--", " PROGRAM ARGS", "runs a program while this node is master, as workload.command does"},
	{"-version", "", "prints the version"},
	{"-help", "", "prints this text"},
}
