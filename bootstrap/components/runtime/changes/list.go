package changes

import (
	"context"
	"errors"
	"io"
	"strconv"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/lists"
	"github.com/understudy-ha/understudy/bootstrap/adapter/lists/baseline"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Source has the lists of a consumer. One goroutine uses it.
type Source interface {
	// Next waits for a list. The previous one is Done.
	Next(ctx context.Context, state *lists.State) (*List, error)
}

// ReadFunc passes all items of a list to visit, and returns its error. A baseline.Refusal means that the list is broken for good.
type ReadFunc func(ctx context.Context, visit func(*Item) error) error

// List is a file, all pages of an API, or the result of a query.
type List struct {
	Read ReadFunc
	// Shifts is set if a pass can miss an item, as when pages shift. A key is then removed only if a second pass lacks it too.
	Shifts bool
	// Metadata is that of the removals.
	Metadata map[string]any
	// File is zero unless the list is one. CheckOrder, which may be nil, returns a baseline.Refusal if it was due before the previous file.
	File       baseline.File
	CheckOrder func(previous baseline.File) error
	// Done is called once. failure is nil if the mirror has all changes, a baseline.Refusal, or why the list has to be read again.
	Done func(ctx context.Context, failure error) error
}

// Item is a record, a row, or an element of a page.
type Item struct {
	Content  []byte
	Metadata map[string]any
	Place    Place
	// Fault is set if the item is invalid.
	Fault error
	// Unterminated is set for a last line without a line break.
	Unterminated bool
}

// Place locates an item, as in "line 7".
type Place struct {
	Unit   string
	Number int
}

func (p Place) String() string { return p.Unit + " " + strconv.Itoa(p.Number) }

// loggedDefects is how many invalid items of a list are logged.
const loggedDefects = 10

// comparison is what differs in one list.
type comparison struct {
	settings *Settings
	state    *lists.State
	list     *List
	report   baseline.Report

	reading *baseline.Reading
	// differences and then removals have what is still to be offered.
	differences spool
	removals    []baseline.Item
	invalid     int
	coverage    coverage
	// unterminated is that of the last item.
	unterminated bool
}

// compare reads and checks a whole list, and sends nothing. The caller closes the result, also after an error.
func (s *Settings) compare(ctx context.Context, state *lists.State, list *List) (*comparison, error) {
	before := state.Status()
	c := &comparison{
		settings: s, state: state, list: list, differences: spool{dir: s.SpoolDir}, coverage: newCoverage(s.Fields),
		report: baseline.Report{Name: list.File.Name, Began: time.Now().UTC(), Requests: before.Requests},
	}
	err := state.Maintain(ctx)
	if err == nil {
		err = c.run(ctx, &before.Summary)
	}
	c.report.Refusal, _ = errors.AsType[baseline.Refusal](err)
	return c, err
}

func (c *comparison) run(ctx context.Context, before *baseline.Summary) (err error) {
	isAdmitted := before.Allowed != nil
	if !isAdmitted && c.list.CheckOrder != nil {
		if err := c.list.CheckOrder(before.Newest); err != nil {
			return err
		}
	}
	c.state.Use(func(j *baseline.Journal) { c.reading = j.Read() })
	if err := c.list.Read(ctx, c.add); err != nil {
		return err
	}
	if !isAdmitted && c.unterminated && before.Newest.Terminated {
		return baseline.Refusal("may be cut off: unlike the previous one, it does not end with a line break")
	}
	if err := c.confirmRemovals(ctx); err != nil {
		return err
	}
	c.state.Use(func(j *baseline.Journal) {
		if c.removals, err = c.reading.Judge(c.settings.MaxRemoved, before.Allowed); err == nil && c.list.File.Name != "" {
			j.Summary.Newest = c.file()
		}
	})
	c.report.Keys, c.report.Defects = c.reading.Keys(), c.reading.Defects()
	if c.settings.Compare != nil && c.report.Keys > 0 {
		c.report.Defects = append(c.report.Defects, c.coverage.defects()...)
	}
	return err
}

// file describes the list for the next one. A time in the future would make all later files look older.
func (c *comparison) file() baseline.File {
	f := c.list.File
	f.Terminated = !c.unterminated && c.reading.Keys() > 0
	if f.Modified.After(c.report.Began) {
		f.Modified = time.Time{}
	}
	return f
}

func (c *comparison) add(from *Item) (err error) {
	c.unterminated = from.Unterminated
	item, valid := c.identify(from)
	if !valid {
		return nil
	}
	differs := false
	c.state.Use(func(*baseline.Journal) { differs, err = c.reading.Add(item, &from.Place) })
	if !differs {
		return err
	}
	return c.differences.write(difference{Item: item, Content: from.Content, Metadata: from.Metadata})
}

func (c *comparison) identify(from *Item) (_ baseline.Item, valid bool) {
	item, compared, wrong := c.settings.identify(from)
	if wrong == nil {
		c.coverage.add(from.Content, compared)
		return item, true
	}
	description := from.Place.String() + " " + wrong.what
	c.reading.AddInvalid(description)
	c.invalid++
	if c.invalid <= loggedDefects {
		c.settings.Log.Warn("an item of the list is left out", "file", c.report.Name, "reason", description, "error", wrong.cause)
	}
	return item, false
}

func (c *comparison) confirmRemovals(ctx context.Context) error {
	if !c.list.Shifts {
		return nil
	}
	c.state.Use(func(*baseline.Journal) { c.removals, _ = c.reading.Removals(c.settings.MaxRemoved) })
	if len(c.removals) == 0 || c.reading.Keys() == 0 {
		return nil
	}
	return c.list.Read(ctx, func(from *Item) error {
		if item, valid := c.identify(from); valid {
			c.state.Use(func(*baseline.Journal) { c.reading.Confirm(item.Key) })
		}
		return nil
	})
}

// A batch ends at one of these limits. After a crash, the changes of a batch that the mirror had not received are possible duplicates.
const batchChanges, batchBytes = 256, 4 << 20

// offer makes the next differences pending. It returns nil if none is left.
func (c *comparison) offer() (*batch, error) {
	var items []baseline.Item
	var parts []*component.Message
	for size := 0; len(items) < batchChanges && size < batchBytes; {
		d, err := c.next()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, err
		}
		if !c.reading.IsAmbiguous(d.Item.Key) {
			items, parts = append(items, d.Item), append(parts, &component.Message{Content: d.Content, Metadata: d.Metadata})
			size += len(d.Content)
		}
	}
	if len(items) == 0 {
		return nil, nil
	}
	offered := c.state.Offer(items)
	for i := range offered {
		c.report.Count(offered[i].Kind)
	}
	return newBatch(c.settings.Workflow, offered, parts), nil
}

func (c *comparison) next() (difference, error) {
	d, err := c.differences.read()
	if !errors.Is(err, io.EOF) || len(c.removals) == 0 {
		return d, err
	}
	d = difference{Item: c.removals[0], Content: removalOf(c.removals[0]), Metadata: c.list.Metadata}
	c.removals = c.removals[1:]
	return d, nil
}

func (c *comparison) close() { c.differences.close() }
