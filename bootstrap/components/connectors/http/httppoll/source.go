package httppoll

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"sync"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpclient"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/poll"
	"github.com/understudy-ha/understudy/plugins/component"
)

const (
	// maxBarren is how many pages in a row may be empty, or repeat an earlier one.
	maxBarren = 1000
	// maxUnplaced is how many items of a poll may lack a position.
	maxUnplaced = 1000
)

var (
	// readsPage matches a template that uses @page.
	readsPage = regexp.MustCompile(`@page\b|\bmeta(?:data)?\(\s*"page"`)
	// linkStart keeps a cursor from being taken for a relative link.
	linkStart = regexp.MustCompile(`^(?i:https?://|[/?])`)
)

// source reads the pages of an API. Only one goroutine calls Read.
type source struct {
	fetcher *httpclient.Fetcher
	layout  layout
	// usesPage is set if a template of the request has @page.
	usesPage  bool
	templates sync.Map
	// listing belongs to the current poll.
	listing listing
}

// listing is what a poll has seen so far.
type listing struct {
	// link is the address of the next page, or nil if that is made of the option url.
	link *url.URL
	// pages has the digests of the items of each page. barren counts the pages in a row whose digest was there already.
	pages  map[[sha256.Size]byte]bool
	barren int
	// highest is the highest position. unplaced are the items without one.
	highest  poll.Value
	unplaced []poll.Item
}

func newSource(fetcher *httpclient.Fetcher, layout layout) *source {
	return &source{fetcher: fetcher, layout: layout, usesPage: slices.ContainsFunc(fetcher.Templates(), readsPage.MatchString)}
}

func variablesOf(request poll.Request) map[string]string {
	return map[string]string{"position": request.After.Value.String(), "page": request.Page}
}

// rendering returns the context in which the templates of a request are rendered.
func (s *source) rendering(ctx context.Context, request poll.Request) context.Context {
	return component.WithHost(ctx, requestHost{Host: component.HostFrom(ctx), parsed: &s.templates, metadata: variablesOf(request)})
}

// Read implements poll.Source.
func (s *source) Read(ctx context.Context, request poll.Request) (poll.Page, error) {
	if request.Page == "" {
		s.listing = listing{pages: map[[sha256.Size]byte]bool{}}
	}
	response, err := s.fetcher.Fetch(s.rendering(ctx, request), s.listing.link)
	if err != nil {
		return poll.Page{}, err
	}
	items, next, err := s.layout.read(response.Body, response.Header, variablesOf(request))
	if err != nil {
		return poll.Page{}, err
	}
	if s.listing.link, err = s.linkTo(next, response.URL); err != nil {
		return poll.Page{}, err
	}
	if s.listing.link != nil { // so that two spellings of a link do not hide a cycle
		next = s.listing.link.String()
	}
	if items, err = s.listing.add(items); err == nil && next == "" {
		items, err = s.listing.placeRest(items, request.After.Value)
	}
	return poll.Page{Items: items, Next: next, Clock: response.Date}, err
}

// linkTo returns the address of the next page, or nil if there is none or the templates make it.
func (s *source) linkTo(next string, from *url.URL) (*url.URL, error) {
	if next == "" || s.layout.next != nil && s.usesPage {
		return nil, nil
	}
	if s.layout.next != nil && !linkStart.MatchString(next) {
		return nil, errors.New("next-page yields no link, and the request does not use @page; add it to url, as in &cursor=${! @page }")
	}
	link, err := from.Parse(next)
	if err != nil {
		return nil, errors.New("the link to the next page is not a valid URL") // the error would quote its query
	}
	link.Fragment, link.User = "", nil
	link.RawQuery = notInQuery.ReplaceAllStringFunc(link.RawQuery, url.PathEscape)
	return link, nil
}

// notInQuery matches what a server has failed to escape in a link, such as a space.
var notInQuery = regexp.MustCompile(`[^!-~]`)

// add records a page, and returns its items that have a position.
func (l *listing) add(items []poll.Item) ([]poll.Item, error) {
	digest := sha256.New()
	for _, item := range items {
		_, _ = fmt.Fprintf(digest, "%q %s\n", item.Key, item.Position) // a hash never fails
		if item.Position.IsZero() {
			l.unplaced = append(l.unplaced, item)
		} else if item.Position.Compare(l.highest) > 0 {
			l.highest = item.Position
		}
	}
	sum := [sha256.Size]byte(digest.Sum(nil))
	l.barren++
	if !l.pages[sum] {
		l.pages[sum], l.barren = true, 0
	}
	if l.barren >= maxBarren {
		return nil, fmt.Errorf("%d pages in a row are empty or repeat an earlier one; check that the server uses @page, "+
			"and that next-page is null on the last page", maxBarren)
	}
	if len(l.unplaced) > maxUnplaced {
		return nil, fmt.Errorf("more than %d items have no position, such as: %w", maxUnplaced, l.unplaced[0].Fault)
	}
	return slices.DeleteFunc(items, func(item poll.Item) bool { return item.Position.IsZero() }), nil
}

// placeRest adds the items without a position to those of the last page. They borrow the highest position of the poll, and so fail as
// messages without blocking the others. If the poll has found nothing above the floor, it fails in their place.
func (l *listing) placeRest(items []poll.Item, floor poll.Value) ([]poll.Item, error) {
	for _, item := range l.unplaced {
		if l.highest.Compare(floor) <= 0 {
			return nil, item.Fault
		}
		item.Position = l.highest
		items = append(items, item)
	}
	l.unplaced = nil
	return items, nil
}
