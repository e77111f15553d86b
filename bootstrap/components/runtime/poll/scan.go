package poll

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/poll/floor"
)

// scan reads a source once, from the floor upwards, in batches.
type scan struct {
	config  *Config
	limits  limits
	tracker *floor.Tracker
	began   time.Time
	// page is Request.Page for a sorted source.
	page string
	// listed is set when an unsorted source has been read, and batches has what is left of that.
	listed  bool
	batches []floor.Batch
}

func beginScan(config *Config, limits limits, tracker *floor.Tracker) *scan {
	s := &scan{config: config, limits: limits, tracker: tracker, began: time.Now()}
	tracker.Begin(s.began)
	return s
}

// exhausted reports whether the scan has no more batches, although the source may have more items.
func (s *scan) exhausted() bool { return s.listed && len(s.batches) == 0 }

func (s *scan) next(ctx context.Context) (floor.Batch, error) {
	if s.config.Sorted {
		page, err := s.read(ctx, s.page)
		if err == nil && page.Next != "" && len(page.Items) == 0 {
			err = errors.New("the source returned an empty page that is not its last")
		}
		s.page = page.Next
		return floor.Batch{Items: page.Items, Last: page.Next == "", Clock: page.Clock, Newest: page.Newest}, err
	}
	if !s.listed {
		if err := s.list(ctx); err != nil {
			return floor.Batch{}, err
		}
	}
	batch := s.batches[0]
	s.batches[0], s.batches = floor.Batch{}, s.batches[1:]
	return batch, nil
}

func (s *scan) read(ctx context.Context, token string) (Page, error) {
	page, err := s.config.Source.Read(ctx, Request{After: s.tracker.Cursor(), Page: token})
	if page.Clock.IsZero() {
		page.Clock = time.Now()
	}
	return page, err
}

// list reads all pages of an unsorted source.
func (s *scan) list(ctx context.Context) error {
	sorter := s.tracker.NewSorter(s.limits.listedItems, s.limits.listedBytes)
	visited := map[[sha256.Size]byte]int{}
	for number, token := 1, ""; ; number++ {
		page, err := s.read(ctx, token)
		if err == nil {
			err = sorter.Add(page.Items, page.Clock)
		}
		if err != nil {
			return fmt.Errorf("page %d: %w", number, err)
		}
		if token = page.Next; token == "" {
			s.listed, s.batches = true, sorter.Batches(s.limits.batch)
			return nil
		}
		sum := sha256.Sum256([]byte(token))
		if earlier := visited[sum]; earlier > 0 {
			return fmt.Errorf("page %d links to page %d again, so the pages would never end; check how the next page is found", number, earlier)
		}
		if visited[sum] = number + 1; number >= s.limits.pages {
			return fmt.Errorf("the source has more than %d pages; check how the last page is recognised", s.limits.pages)
		}
	}
}
