package health

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// nodeReasons judges what concerns one node alone. Only the master's disk and certificates can make the cluster fail.
func nodeReasons(r *Report, isMaster bool) (reasons []Reason) {
	worst := Degraded
	if isMaster {
		worst = Failing
	}
	if len(r.PluginsDown) > 0 {
		reasons = append(reasons, Reason{
			Code: PluginDown, Level: Degraded, Text: "a plugin of " + r.Node + " is not running or not responding: " + strings.Join(r.PluginsDown, ", "),
			Remedy: "Run `bootstrap plugins` on " + r.Node + ", which shows the last error and can restart the plugin.",
		})
	}
	reasons = slices.Concat(reasons, diskReason(r, worst), certificateReason(r, worst), r.Problems)
	for i := range reasons {
		reasons[i].Node = r.Node
	}
	return reasons
}

func diskReason(r *Report, worst Level) []Reason {
	i := slices.IndexFunc(r.Disks, func(d Disk) bool { return d.Free < d.MinFree })
	if i < 0 {
		return nil
	}
	d := r.Disks[i]
	reason := Reason{
		Code: DiskFilling, Level: Degraded,
		Text:   fmt.Sprintf("the disk of %s on %s is filling up: %s of %s are free", d.Path, r.Node, size(d.Free), size(d.Total)),
		Remedy: "Free some space or enlarge the disk. On a full disk the node cannot store votes, the mirror or failed messages.",
	}
	if d.Free < fullBelow {
		reason.Level, reason.Text = worst, fmt.Sprintf("the disk of %s on %s is full: %s are free", d.Path, r.Node, size(d.Free))
	}
	return []Reason{reason}
}

// fullBelow is the free space below which a disk counts as full.
const fullBelow = 1 << 20

func size(bytes uint64) string {
	if bytes >= 1<<30 {
		return fmt.Sprintf("%.1f GiB", float64(bytes)/(1<<30))
	}
	return fmt.Sprintf("%.1f MiB", float64(bytes)/(1<<20))
}

// certificateReason names the certificate that expires first.
func certificateReason(r *Report, worst Level) []Reason {
	due := slices.DeleteFunc(slices.Clone(r.Certificates), func(c Certificate) bool { return c.NotAfter.Sub(r.Time) > c.Warning })
	if len(due) == 0 {
		return nil
	}
	c := slices.MinFunc(due, func(a, b Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
	level, when := Degraded, "expires in "+age(c.NotAfter.Sub(r.Time))+", on "
	if r.Time.After(c.NotAfter) {
		level, when = worst, "expired on "
	}
	text := fmt.Sprintf("the certificate %s in %s on %s %s%s UTC", c.Subject, c.File, r.Node, when, c.NotAfter.UTC().Format(time.DateTime))
	if len(due) > 1 {
		text += fmt.Sprintf(" (and %d more)", len(due)-1)
	}
	return []Reason{{
		Code: CertificateEnds, Level: level, Text: text,
		Remedy: "Replace the file. Then run `bootstrap reload` if a workflow uses it, or restart the node if the election, a worker or tracing does.",
	}}
}
