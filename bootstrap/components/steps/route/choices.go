package route

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/bootstrap/components/config/steptree"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

// choices are the branches that one router has chosen for the parts of one batch, as the notes of the message have them. The note has a
// line for each branch: its names, its Receiver, and PLACE:DIGEST for each part. Other versions read it. A part with a key also has
// #KEY:DIGEST, which 0.4.0 ignores.
type choices struct {
	// notes is nil outside of a workflow.
	notes    ports.Notes
	key      string
	branches []*steptree.Step
	batch    *message.Batch
	byPlace  map[int]choice
	// byKey finds a part that a deployment has moved or mapped differently. keys has the result of keysOf.
	byKey map[string]choice
	keys  []string
	dirty bool
}

type choice struct {
	// digest is that of the content and the key. After an edit, another part may be in the same place.
	digest   string
	branches []reference
}

func (c choice) equal(other choice) bool {
	return c.digest == other.digest && slices.Equal(c.branches, other.branches)
}

const keyPrefix = "#"

// keysOf returns a digest of the key of each part; "" for a key that is a position or that parts share.
// An edit changes all of them, because an edited message is routed again.
func keysOf(batch *message.Batch) []string {
	keys, first := make([]string, batch.Parts()), map[string]int{}
	for i, m := range batch.View() {
		if batch.Name(i) == 0 && len(keys) > 1 || message.ScopeOf(m).IsZero() {
			continue
		}
		key := keyPrefix + ports.DigestOf(message.ScopeOf(m).Edit, message.PartID(batch.View(), i, component.FormatNewest)).String()
		if other, shared := first[key]; shared {
			keys[other] = ""
		} else {
			keys[i], first[key] = key, i
		}
	}
	return keys
}

// reference identifies a branch, possibly one of an earlier configuration.
type reference struct{ names, receiver string }

func referenceTo(branch *steptree.Step) reference {
	return reference{strings.Join(namesIn(branch), ","), branch.Receiver}
}

// namesIn returns the names by which a branch is recognised. That of a router without a label is left out: it depends on the other routers.
func namesIn(branch *steptree.Step) (names []string) {
	if branch.Label != "" || len(branch.Branches) == 0 {
		names = []string{branch.Name}
	}
	for _, inner := range branch.Branches {
		names = append(names, namesIn(inner)...)
	}
	return names
}

// isIn reports whether a branch has one of the producers of r.
func (r reference) isIn(branch *steptree.Step) bool {
	names := strings.Split(r.names, ",")
	return slices.ContainsFunc(namesIn(branch), func(name string) bool { return slices.Contains(names, name) })
}

func loadChoices(notes ports.Notes, step *steptree.Step, batch *message.Batch) *choices {
	c := &choices{notes: notes, key: noteKey(step, batch.Meta(ports.MetaMessageID)), branches: step.Branches, batch: batch, byPlace: map[int]choice{}}
	c.byKey, c.keys = map[string]choice{}, keysOf(batch)
	if notes == nil {
		return c
	}
	note := notes.Get(c.key)
	c.parse(note)
	if note == "" {
		c.inherit(step, batch.Meta(ports.MetaMessageID))
	}
	return c
}

// inherit takes the choices for a part that a service has split off a message which an earlier attempt had already routed.
func (c *choices) inherit(step *steptree.Step, id string) {
	for part, is := record.ParsePartID(id); is; part, is = record.ParsePartID(part.Parent) {
		parent := choices{byPlace: map[int]choice{}, byKey: map[string]choice{}}
		parent.parse(c.notes.Get(noteKey(step, part.Parent)))
		for _, key := range c.keys {
			if chosen, found := parent.byKey[key]; found && len(c.byKey[key].branches) == 0 {
				c.byKey[key] = chosen
			}
		}
	}
}

func noteKey(step *steptree.Step, messageID string) string { return step.ID + " " + messageID }

func (c *choices) parse(note string) {
	for line := range strings.Lines(note) {
		words := strings.Fields(line)
		for i := 2; i < len(words); i++ {
			number, digest, _ := strings.Cut(words[i], ":")
			if place, err := strconv.Atoi(number); err == nil {
				c.byPlace[place] = choice{digest, append(c.byPlace[place].branches, reference{words[0], words[1]})}
			} else if strings.HasPrefix(number, keyPrefix) {
				c.byKey[number] = choice{digest, append(c.byKey[number].branches, reference{words[0], words[1]})}
			}
		}
	}
}

// get returns the branches that were chosen for a part; none if the part was edited or one of them was removed. changed is set if the part
// or a branch differs in any way, so that the receiver may not recognise a repeat.
func (c *choices) get(part int) (branches []int, changed bool) {
	place, _ := c.batch.Place(part)
	before, found := c.byPlace[place]
	changed = !found || before.digest != c.digest(part)
	if own := c.byKey[c.keys[part]]; len(own.branches) > 0 {
		before, changed = own, changed || own.digest != before.digest
	} else if changed {
		return nil, found
	}
	for _, wanted := range before.branches {
		// An edited check may change the name of a branch, and a corrected URL changes its receiver.
		index := slices.IndexFunc(c.branches, func(b *steptree.Step) bool { return referenceTo(b) == wanted })
		if index < 0 {
			changed, index = true, c.onlyBranch(func(b *steptree.Step) bool { return b.Receiver == wanted.receiver })
		}
		if index < 0 {
			index = c.onlyBranch(wanted.isIn)
		}
		if index < 0 || slices.Contains(branches, index) {
			return nil, true
		}
		branches = append(branches, index)
	}
	return branches, changed
}

// onlyBranch returns the index of the branch that matches, or -1 if there is none or more than one.
func (c *choices) onlyBranch(matches func(*steptree.Step) bool) int {
	if index := slices.IndexFunc(c.branches, matches); !slices.ContainsFunc(c.branches[index+1:], matches) {
		return index
	}
	return -1
}

func (c *choices) set(part int, branches []int) {
	place, _ := c.batch.Place(part)
	var now choice
	for _, index := range branches {
		now.branches = append(now.branches, referenceTo(c.branches[index]))
	}
	if len(branches) > 0 {
		now.digest = c.digest(part)
	}
	if !c.byPlace[place].equal(now) {
		c.byPlace[place], c.dirty = now, true
	}
	if slices.ContainsFunc(branches, c.discards) { // no receiver has to recognise the part, and a corrected mapping must be able to save it
		now = choice{}
	}
	c.setByKey(part, now)
}

func (c *choices) discards(branch int) bool {
	return c.branches[branch].Type == "drop" || c.branches[branch].Type == "reject"
}

// hasKey reports whether the part keeps its branches if its content changes.
func (c *choices) hasKey(part int) bool { return len(c.byKey[c.keys[part]].branches) > 0 }

func (c *choices) setByKey(part int, now choice) {
	if key := c.keys[part]; key != "" && !c.byKey[key].equal(now) {
		c.byKey[key], c.dirty = now, true
	}
}

func (c *choices) digest(part int) string {
	content, _ := c.batch.View()[part].Copy().AsBytes() // Benthos never returns an error
	sum := sha256.Sum256(content)
	sum = sha256.Sum256(append(sum[:], message.PartID(c.batch.View(), part, component.FormatNewest)...))
	return hex.EncodeToString(sum[:6])
}

// commit returns when the next master would find the choices.
func (c *choices) commit() error {
	if !c.dirty || c.notes == nil {
		return nil
	}
	err := c.notes.Set(c.key, c.text())
	c.dirty = err != nil
	return err
}

// text returns the note.
func (c *choices) text() string {
	parts := map[reference][]byte{}
	for place, one := range c.byPlace {
		for _, branch := range one.branches {
			parts[branch] = fmt.Appendf(parts[branch], " %d:%s", place, one.digest)
		}
	}
	for key, one := range c.byKey {
		for _, branch := range one.branches {
			parts[branch] = fmt.Appendf(parts[branch], " %s:%s", key, one.digest)
		}
	}
	var text strings.Builder
	for branch, list := range parts {
		fmt.Fprintf(&text, "%s %s%s\n", branch.names, branch.receiver, list)
	}
	return text.String()
}
