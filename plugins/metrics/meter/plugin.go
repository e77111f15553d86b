package meter

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/profiler"
)

const (
	// headerTimeout and writeTimeout bound a scrape, so that a client that hangs holds nothing for long.
	headerTimeout = 5 * time.Second
	writeTimeout  = 30 * time.Second
	// maxScrapes at the same time; each asks the node.
	maxScrapes = 4
)

// plugin is the agent: it has the host add the steps up, and answers scrapes.
type plugin struct {
	log *slog.Logger
	// version is reported to the host.
	version string

	mu      sync.Mutex // guards what follows
	server  *http.Server
	address string
	end     func() error // closes the server and the connection to the node, and waits
}

var _ contract.Ender = (*plugin)(nil)

func newPlugin(log *slog.Logger) *plugin { return &plugin{log: log} }

// Premain opens the listener. An invalid option or an unavailable address fails the node's start.
func (p *plugin) Premain(_ context.Context, premain contract.Premain) (contract.Manifest, error) {
	listen, err := listenAddress(premain)
	if err != nil {
		return contract.Manifest{}, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.server != nil {
		return contract.Manifest{}, errors.New("the metrics plugin has been started already")
	}
	if err := p.startLocked(listen, premain.DataDir); err != nil {
		return contract.Manifest{}, err
	}
	p.log.Info("metrics are served", "url", "http://"+p.address+"/metrics")
	if host, _, err := net.SplitHostPort(p.address); err == nil && !net.ParseIP(host).IsLoopback() {
		p.log.Warn("metrics are served beyond this machine, without a login", "address", p.address)
	}
	return contract.Manifest{Name: name, Version: p.version, Interests: interests()}, nil
}

// interests returns an interest in each kind of component that has steps.
func interests() []contract.Interest {
	return []contract.Interest{
		{Kind: profiler.KindWorkflow, Totals: true},
		{Kind: profiler.KindService, Totals: true, Nested: true}, {Kind: profiler.KindProducer, Totals: true, Nested: true},
	}
}

func (p *plugin) startLocked(listen, dataDir string) error {
	ask, hangUp, err := dialNode(dataDir)
	if err != nil {
		return fmt.Errorf("the node's control socket: %w", err)
	}
	listener, err := net.Listen("tcp", listen)
	if err != nil {
		return errors.Join(fmt.Errorf("listen=%s: %w; set another address with -agent:%s=listen=HOST:PORT or %s.listen", listen, err, name, name),
			hangUp())
	}
	registry := prometheus.NewRegistry()
	if err := registry.Register(&node{ask: ask, log: p.log}); err != nil {
		return errors.Join(err, listener.Close(), hangUp())
	}
	p.server = &http.Server{
		Handler: handler(registry, p.log), ReadHeaderTimeout: headerTimeout, ReadTimeout: headerTimeout, WriteTimeout: writeTimeout,
		ErrorLog: slog.NewLogLogger(p.log.Handler(), slog.LevelDebug),
	}
	p.address = listener.Addr().String()
	served := make(chan error, 1)
	server := p.server
	go func() { served <- server.Serve(listener) }()
	p.end = sync.OnceValue(func() error {
		err := server.Close()
		if why := <-served; !errors.Is(why, http.ErrServerClosed) {
			err = errors.Join(err, why)
		}
		return errors.Join(err, hangUp())
	})
	return nil
}

func handler(registry *prometheus.Registry, log *slog.Logger) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{
		ErrorLog: scrapeLog{log}, ErrorHandling: promhttp.ContinueOnError,
		MaxRequestsInFlight: maxScrapes, EnableOpenMetrics: true,
	}))
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		_, _ = w.Write([]byte("<html><title>Understudy</title><a href=\"/metrics\">Metrics</a></html>\n"))
	})
	return mux
}

// scrapeLog logs errors in collecting the metrics. It ignores a scraper that has disconnected, which would cause a line for each metric.
type scrapeLog struct{ log *slog.Logger }

// Println implements promhttp.Logger.
func (l scrapeLog) Println(words ...any) {
	for _, word := range words {
		var netErr *net.OpError
		if err, is := word.(error); is && errors.As(err, &netErr) {
			return
		}
	}
	l.log.Warn(strings.TrimSpace(fmt.Sprintln(words...)))
}

// Shutdown ends the server; a scrape that is under way is cut off.
func (p *plugin) Shutdown(context.Context) error {
	p.mu.Lock()
	end := p.end
	p.mu.Unlock()
	if end == nil {
		return nil
	}
	return end()
}
