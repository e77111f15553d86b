package meter

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

var (
	verdict        = desc("health", "The verdict on the cluster: 0 ok, 1 degraded, 2 failing.")
	verdictPartial = desc("health_partial", "1 if this node cannot query the master, so that its verdict does not cover the workflows.")
	verdictReason  = desc("health_reason", "A reason for the verdict: 1 degraded, 2 failing.", "code", "workflow", "step", "node")

	backlog     = desc("backlog_messages", "Messages that wait at the source of a workflow.", workflowLabels...)
	oldestAge   = desc("oldest_message_age_seconds", "The age of the oldest message in flight or at the source.", workflowLabels...)
	stalledFor  = desc("workflow_stalled_seconds", "The time without progress while messages wait.", workflowLabels...)
	lastMessage = desc("last_message_timestamp_seconds", "When the last message arrived.", workflowLabels...)

	lastDelivery = desc("last_delivery_timestamp_seconds", "When a receiver last accepted a part of a message.", workflowLabels...)
	filtered     = desc("messages_filtered_total", "Messages of which nothing was delivered, because every part was removed.", workflowLabels...)
	turnedAway   = desc("requests_turned_away_total", "HTTP requests that were turned away. The labels are empty for those that reached no workflow.", workflowLabels...)

	diskFree          = desc("disk_free_bytes", "The free space on the disk of this node's data.dir.")
	diskSize          = desc("disk_size_bytes", "The size of that disk.")
	certificateExpiry = desc("certificate_expiry_timestamp_seconds", "When a certificate that this node uses expires.", "file")
)

// healthMetrics exports the verdict on every node. The gauges of a workflow cover the whole cluster, so only the master exports them.
func healthMetrics(s *controlv1.StatusResponse, leads bool) []prometheus.Metric {
	h := s.GetHealth()
	if h == nil {
		return nil
	}
	level := func(name string) float64 { return float64(slices.Index([]string{"ok", "degraded", "failing"}, name)) }
	out := []prometheus.Metric{gauge(verdict, level(h.GetVerdict())), flag(verdictPartial, h.GetPartial())}
	identity := func(r *controlv1.HealthReason) string {
		return r.GetCode() + " " + r.GetWorkflow() + " " + r.GetStep() + " " + r.GetNode()
	}
	for _, r := range named(h.GetReasons(), identity) {
		out = append(out, gauge(verdictReason, level(r.GetLevel()), text(r.GetCode()), text(r.GetWorkflow()), text(r.GetStep()), text(r.GetNode())))
	}
	if leads || s.GetAlone() {
		for _, w := range named(h.GetWorkflows(), (*controlv1.WorkflowHealth).GetId) {
			out = append(out, waitingMetrics(w)...)
			out = append(out, deliveryMetrics(w)...)
		}
		out = append(out, counter(turnedAway, h.GetTurnedAway(), "", ""))
	}
	if i := slices.IndexFunc(h.GetDisks(), func(d *controlv1.DiskHealth) bool { return d.GetNode() == s.GetNodeId() }); i >= 0 {
		out = append(out, gauge(diskFree, float64(h.GetDisks()[i].GetFreeBytes())), gauge(diskSize, float64(h.GetDisks()[i].GetTotalBytes())))
	}
	own := slices.DeleteFunc(slices.Clone(h.GetCertificates()), func(c *controlv1.CertificateHealth) bool { return c.GetNode() != s.GetNodeId() })
	for _, c := range named(own, (*controlv1.CertificateHealth).GetFile) {
		out = append(out, gauge(certificateExpiry, seconds(c.GetNotAfterUnixNano()), text(c.GetFile())))
	}
	return out
}

func deliveryMetrics(w *controlv1.WorkflowHealth) []prometheus.Metric {
	labels := []string{text(w.GetId()), text(w.GetChannel())}
	out := []prometheus.Metric{counter(filtered, w.GetFiltered(), labels...)}
	if w.GetId() != "" { // the empty labels are taken
		out = append(out, counter(turnedAway, w.GetTurnedAway(), labels...))
	}
	if w.GetLastDeliveryUnixNano() != 0 {
		out = append(out, gauge(lastDelivery, seconds(w.GetLastDeliveryUnixNano()), labels...))
	}
	return out
}

func waitingMetrics(w *controlv1.WorkflowHealth) []prometheus.Metric {
	labels := []string{text(w.GetId()), text(w.GetChannel())}
	out := []prometheus.Metric{gauge(oldestAge, seconds(w.GetOldestAgeNanos()), labels...), gauge(stalledFor, seconds(w.GetStalledNanos()), labels...)}
	if w.Backlog != nil {
		out = append(out, gauge(backlog, float64(w.GetBacklog()), labels...))
	}
	if w.GetLastMessageUnixNano() != 0 {
		out = append(out, gauge(lastMessage, seconds(w.GetLastMessageUnixNano()), labels...))
	}
	return out
}
