//go:build !linux

package failover

// SiteOf identifies a data folder on the running kernel, for Config.Site. It is only known on Linux.
func SiteOf(string) uint64 { return 0 }
