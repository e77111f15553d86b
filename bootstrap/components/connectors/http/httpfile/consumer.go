// Package httpfile is the consumer http_file, which reads a URL as a file of any size. It downloads the file with httpclient, and
// files.Latest decides when to poll and what to deliver.
package httpfile

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpclient"
	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Components returns the definition of the consumer.
func Components() []component.Definition {
	client := httpclient.DownloaderOptions()
	quiet := component.Option{
		Name: "quiet", Type: component.TypeDuration, Default: "3s",
		Doc: "How long a [file on the server's disk](http_file.md#files-that-are-being-written) must be unchanged.",
	}
	definition := component.DefineConsumer(component.Spec{
		Name: "http_file", Summary: "Downloads a URL as a file of any size, whenever it has changed.", RendersTemplates: true, QualifiedIDs: true,
		Capabilities: component.Capabilities{Redelivers: true, Requeues: true},
		Options:      slices.Concat(client[:1], files.LatestOptions(), []component.Option{quiet}, client[1:]),
	}, newConsumer).Declaring(declare)
	definition.Traits = files.ConsumerTraits
	return []component.Definition{definition}
}

func declare(options *component.Config, env component.Env) component.Declaration {
	return component.Declaration{
		NoClaim: "a request removes nothing from the server", OffersLatest: true, Origin: files.Origin,
		IfRenamed: "its file would be delivered again",
		Schedule:  func() component.Schedule { return files.ReadLatestSchedule(options) },
		ReadSample: func(ctx context.Context, file string, most int) ([]*component.Delivery, string, error) {
			config := files.ReadLatestConfig(options, env)
			messages, err := config.ReadSample(ctx, file, ".", most)
			return messages, "", err
		},
	}
}

// Consumer delivers each version of a file once.
type Consumer struct {
	*files.Latest
	client *httpclient.Downloader
	path   string
	tested *testedConsumers
}

// testedConsumers has the paths of the consumers in one version of the adapter file whose request has passed a test.
type testedConsumers struct{ paths sync.Map }

var _ component.ConnectionTester = (*Consumer)(nil)

func newConsumer(options *component.Config, env component.Env) (*Consumer, error) {
	client, err := httpclient.NewDownloader(options, env)
	source := &publisher{client: client, quiet: options.Duration("quiet"), freeSpace: freeSpace}
	return &Consumer{
		Latest: files.NewLatest(source, files.ReadLatestConfig(options, env)), client: client, path: env.Path,
		tested: component.Shared(env.Adapter, func() *testedConsumers { return &testedConsumers{} }),
	}, err
}

// Open sends no request.
func (c *Consumer) Open(ctx context.Context) error {
	if err := c.client.Open(ctx); err != nil {
		return err
	}
	if err := c.Latest.Open(ctx); err != nil {
		return errors.Join(err, c.client.Close(ctx))
	}
	return nil
}

// Close ends a download, and removes the copy of the file.
func (c *Consumer) Close(ctx context.Context) error {
	return errors.Join(c.Latest.Close(ctx), c.client.Close(ctx))
}

// TestConnection reads the beginning of the file until that succeeds. From then on it only connects: every node repeats the test, and the
// server may make an export for each request. With a refresh token or a session it always only connects.
func (c *Consumer) TestConnection(ctx context.Context) error {
	if _, passed := c.tested.paths.Load(c.path); passed {
		return c.client.TestConnection(ctx)
	}
	probe, err := c.client.Probe(ctx)
	if errors.Is(err, component.ErrNoConnectionTest) {
		return c.client.TestConnection(ctx)
	} else if err != nil {
		return err
	}
	defer func() { _ = probe.Close(ctx) }() // it only ends connections
	address, err := probe.Address(ctx)
	if err != nil {
		return err
	}
	response, err := getWhole(ctx, probe, address)
	if err != nil {
		return err
	}
	_ = response.Body.Close() // the rest is not read
	c.tested.paths.Store(c.path, true)
	return nil
}

// FetchSample downloads the file and returns its first messages, for "bootstrap try". It needs no Open, and saves nothing.
func (c *Consumer) FetchSample(ctx context.Context, most int) (messages []*component.Delivery, note string, err error) {
	probe, err := c.client.Probe(ctx)
	if errors.Is(err, component.ErrNoConnectionTest) {
		return nil, "", errors.New("a login could end the session of the master, or use up its refresh token; save the file, and " +
			"run bootstrap try WORKFLOW FILE")
	} else if err != nil {
		return nil, "", err
	}
	defer func() { _ = probe.Close(ctx) }() // it only ends connections
	return c.SampleFrom(ctx, &publisher{client: probe, freeSpace: freeSpace}, most)
}
