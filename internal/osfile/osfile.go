// Package osfile has the file operations that need more on Windows than package os does. There an open file cannot usually be renamed or
// removed, access control lists replace file modes, and fewer names are valid.
package osfile
