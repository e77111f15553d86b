package rollout

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

// follow returns the records after some commands, of which the first is given at a time.
func follow(r Record, at int64, commands string) (records []Record) {
	for command := range strings.FieldsSeq(commands) {
		verb, id, _ := strings.Cut(command, ":")
		now, channels := time.UnixMilli(at+int64(len(records))), r.Channels()
		next := Record{Serial: r.NextSerial(now), Digest: r.Digest + verb[:1], Deployed: true}
		switch verb {
		case "deploy", "fail":
			next = next.WithChannels(channels, channels.Deployed(id, r.Digest)).Changing(r, []string{id}, "ci", now)
		case "previous":
			next = next.WithChannels(channels, channels.RolledBack(id)).Changing(r, []string{id}, "ci", now)
		case "force":
			next = next.WithChannels(channels, channels.Without([]string{id})).Changing(r, []string{id}, "ci", now)
		case "whole":
			next = next.WithChannels(channels, channels).Changing(r, nil, "ci", now)
		}
		if records = append(records, next); verb == "fail" {
			records = append(records, next.Undo(r.Digest))
		}
		r = records[len(records)-1]
	}
	return records
}

func last(records []Record) Record { return records[len(records)-1] }

func alwaysDiffers(string, string) bool { return true }

func TestLossesOfAReturningNode(t *testing.T) {
	common := last(follow(Record{}, 1000, "deploy:shop deploy:bank"))
	many := strings.Repeat("deploy:bank whole ", 2*ChannelVersions)
	for name, c := range map[string]struct {
		own, others string
		// seen is set if the others have had the deployments of the node.
		seen bool
		want []string
	}{
		"the next deployment":           {own: "deploy:shop", others: "deploy:bank", want: []string{"shop"}},
		"many deployments":              {own: "deploy:shop", others: many, want: []string{"shop"}},
		"not the node's last":           {own: "deploy:shop deploy:new whole", others: many, want: []string{"new", "shop"}},
		"a lost rollback":               {own: "previous:shop", others: "whole whole", want: []string{"shop"}},
		"a later attempt that failed":   {own: "deploy:shop", others: "fail:shop " + many, want: []string{"shop"}},
		"a later deployment":            {own: "deploy:shop", others: "deploy:shop " + many},
		"missed deployments":            {own: "deploy:shop", others: many, seen: true},
		"a missed rollback":             {own: "deploy:shop", others: "previous:shop previous:shop " + many, seen: true},
		"a missed forced change":        {own: "deploy:shop", others: "force:shop " + many, seen: true},
		"the node's own failed attempt": {own: "fail:shop", others: many},
	} {
		own, base := last(follow(common, 2000, c.own)), common
		if c.seen {
			base = own
		}
		if got := (Losses{}).After(own, last(follow(base, 3000, c.others)), alwaysDiffers).Open(); !slices.Equal(got, c.want) {
			t.Errorf("%s: lost %q, want %q", name, got, c.want)
		}
	}
}

// A standby activates a deployment, and stops before the master undoes it.
func TestFailedDeploymentIsNoLoss(t *testing.T) {
	records := follow(Record{}, 1000, "deploy:shop fail:shop fail:shop deploy:bank whole")
	for _, later := range records[2:] {
		if got := (Losses{}).After(records[1], later, alwaysDiffers).Open(); len(got) > 0 {
			t.Errorf("%+v has lost %q", later, got)
		}
	}
}

func TestLossLastsUntilTheChannelIsChanged(t *testing.T) {
	lost, replacing := last(follow(Record{}, 9000, "deploy:shop")), last(follow(Record{Serial: 9000}, 2000, "deploy:bank"))
	for commands, lasts := range map[string]bool{
		"deploy:bank whole": true, "fail:shop": true, "fail:shop whole": true,
		"deploy:shop": false, "previous:shop whole": false, "force:shop": false, "deploy:shop fail:shop": false,
	} {
		own, losses := replacing, Losses{}.After(lost, replacing, alwaysDiffers)
		for _, next := range follow(replacing, 3000, commands) { // the clock is behind that of the lost deployment
			own, losses = next, losses.After(own, next, alwaysDiffers)
		}
		if got := losses.Open(); len(got) > 0 != lasts || lasts && !losses.Needs(lost.Digest) {
			t.Errorf("after %s: %+v", commands, losses)
		}
	}
	if got := (Losses{}).After(lost, replacing, func(string, string) bool { return false }).Open(); len(got) > 0 {
		t.Errorf("a release with the same version has lost %q", got)
	}
}

// Otherwise a node that has adopted a release would pass on a lineage without the forced change, and a returning node would report a loss.
func TestLineageIsInherited(t *testing.T) {
	master := last(follow(Record{}, 1000, "deploy:shop force:shop"))
	master.Deployed = false
	view := View{Own: Adopt(master.Digest), Peers: []Peer{{Master: true, Record: master}}}
	got := view.Inherit()
	if got == nil || !maps.EqualFunc(got.Lineage(), master.Lineage(), Change.covers) {
		t.Fatalf("got %+v, want the lineage of %+v", got, master)
	}
	if view.Own = *got; view.Inherit() != nil {
		t.Error("it is inherited twice")
	}
}
