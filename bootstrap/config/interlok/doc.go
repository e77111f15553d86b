// Package interlok translates Interlok's adapter.xml into an adapter file.
//
// Each Interlok component has an entry in a table, which reads the options that it can translate. An element that no entry has read is
// a gap, and a workflow with a gap does not run. The package runs nothing: its result is YAML text.
package interlok
