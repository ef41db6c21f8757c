package server

import (
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/internal/audit"
	"github.com/reprise-mq/reprise/broker/internal/session"
	"github.com/reprise-mq/reprise/broker/registry"
	"github.com/reprise-mq/reprise/broker/registry/rest"
)

// startAudit starts the audit log, if the node has one. registryPort may be nil.
func (s *Server) startAudit(handler slog.Handler, ports []net.Listener, registryPort net.Listener) {
	cfg := audit.Config{Handler: handler, Warn: s.log}
	for _, l := range ports {
		cfg.Listeners = append(cfg.Listeners, l.Addr().String())
	}
	if registryPort != nil {
		cfg.Registry = registryPort.Addr().String()
	}
	s.audit = audit.Start(cfg)
}

// auditRecovery logs that 'reprise recover' has rebuilt the data folder, because that command has no audit log.
// Call it before the node starts, which removes the recovery's file.
func (s *Server) auditRecovery(folder string) {
	surveys, err := os.Stat(filepath.Join(folder, bootstrap.RecoveryFile))
	if err != nil {
		return
	}
	data, _ := os.ReadFile(filepath.Join(folder, bootstrap.IdentityFile)) // the node reports an error itself
	who, valid := bootstrap.DecodeIdentity(data)
	if !valid || !who.Recovered() {
		return // the recovery was interrupted
	}
	s.audit.Write(audit.Line{
		Event: audit.Admin, Outcome: audit.OK, Action: "recover_cluster", Resource: "cluster",
		Details: []slog.Attr{
			slog.String("cluster", who.Cluster),
			slog.String("recovered_at", surveys.ModTime().UTC().Format(time.RFC3339)),
		},
	})
}

var (
	auditWrittenDesc = prometheus.NewDesc("reprise_audit_lines_total", "Lines that were written to the audit log, by event.", []string{"event"}, nil)
	auditDroppedDesc = prometheus.NewDesc("reprise_audit_lines_dropped_total",
		"Lines that the audit log has left out, because they came too fast or could not be written, by event.", []string{"event"}, nil)
)

// auditCollector exports the counts of a server's audit log.
type auditCollector struct{ server *Server }

// Describe implements prometheus.Collector.
func (auditCollector) Describe(out chan<- *prometheus.Desc) {
	out <- auditWrittenDesc
	out <- auditDroppedDesc
}

// Collect implements prometheus.Collector.
func (c auditCollector) Collect(out chan<- prometheus.Metric) {
	for _, event := range audit.Events {
		counts := c.server.audit.Counts(event)
		out <- prometheus.MustNewConstMetric(auditWrittenDesc, prometheus.CounterValue, float64(counts.Written), string(event))
		out <- prometheus.MustNewConstMetric(auditDroppedDesc, prometheus.CounterValue, float64(counts.Dropped), string(event))
	}
}

// auditRegistry implements rest.Options.Report.
func auditRegistry(r *http.Request, report rest.Report) {
	caller := r.Context().Value(callerKey{}).(*session.Caller)
	line := audit.Line{Request: r.Method + " " + r.URL.Path} // without the query, which may hold anything
	if report.Denied {
		if caller.Unsure() == nil { // otherwise the client is asked to retry
			caller.Audit(line.Lacking(needOf(report.Operation, report.Subject)))
		}
		return
	}

	line.Event = audit.Admin
	line.Action = report.Action
	line.Resource = "subject:" + report.Subject
	if report.Subject == "" {
		line.Resource = "registry"
	}
	line.Outcome = registryOutcome(report)
	if code := registry.CodeOf(report.Err); code != 0 {
		line.Error = strconv.Itoa(int(code))
	}
	line.Details = registryDetails(report)
	caller.Audit(line)
}

func registryOutcome(report rest.Report) audit.Outcome {
	switch code := registry.CodeOf(report.Err); {
	case report.Err == nil:
		return audit.OK
	case report.Stored, code == codeTimedOut, code == 0:
		return audit.Unknown
	}
	return audit.Failed
}

func registryDetails(report rest.Report) (details []slog.Attr) {
	if report.ID != 0 {
		details = append(details, slog.Int("id", int(report.ID)))
	}
	if report.Version != 0 {
		details = append(details, slog.Int("version", int(report.Version)))
	}
	if report.Permanent {
		details = append(details, slog.Bool("permanent", true))
	}
	if report.Setting != "" {
		details = append(details, slog.String("value", report.Setting))
	}
	return details
}
