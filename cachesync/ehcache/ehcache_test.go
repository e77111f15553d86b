package ehcache

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
)

// sample is the file of Interlok's documentation.
const sample = `<?xml version="1.0" encoding="UTF-8"?>

<ehcache xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:noNamespaceSchemaLocation="ehcache.xsd"
         updateCheck="true" monitoring="autodetect"
         dynamicConfig="true">

    <cacheManagerPeerProviderFactory
            class="net.sf.ehcache.distribution.RMICacheManagerPeerProviderFactory"
            properties="peerDiscovery=automatic,
                        multicastGroupAddress=230.0.0.2,
                        multicastGroupPort=4447, timeToLive=3"
            propertySeparator=","/>

    <cacheManagerPeerListenerFactory
            class="net.sf.ehcache.distribution.RMICacheManagerPeerListenerFactory"
            properties="socketTimeoutMillis=200"/>

    <cache name="FAILOVER_CACHE"
           maxEntriesLocalHeap="10"
           eternal="true"
           timeToIdleSeconds="0"
           timeToLiveSeconds="0">
        <cacheEventListenerFactory
                class="net.sf.ehcache.distribution.RMICacheReplicatorFactory"
                properties="replicateAsynchronously=false, replicatePuts=true,
                            replicateUpdates=true, replicateUpdatesViaCopy=true, replicateRemovals=true "/>
    </cache>
</ehcache>
`

// defaults are told apart from whatever a file says.
var defaults = Settings{Group: netip.MustParseAddr("230.0.0.1"), Port: 4446, TTL: 1, Entries: 1000, Properties: map[string]string{"mirror.port": "5000"}}

func parse(t testing.TB, text string) (Settings, error) {
	t.Helper()
	s := defaults
	err := s.parse("ehcache.xml", strings.NewReader(text))
	return s, err
}

func TestEhcacheSample(t *testing.T) {
	c, err := parse(t, sample)
	if err != nil {
		t.Fatal(err)
	}
	if c.Group != netip.MustParseAddr("230.0.0.2") || c.Port != 4447 || c.TTL != 3 || c.Async || c.Listen != "" {
		t.Errorf("got %+v", c)
	}
	// Ten entries take nothing away.
	if c.Entries != defaults.Entries {
		t.Errorf("%d entries", c.Entries)
	}
	if len(c.Notices) != 0 {
		t.Errorf("the sample needs no notice: %q", c.Notices)
	}
}

func TestEhcacheOtherValues(t *testing.T) {
	c, err := parse(t, `<ehcache>
	<cacheManagerPeerListenerFactory class="x.RMICacheManagerPeerListenerFactory" properties="hostName=10.0.0.1;port=4001" propertySeparator=";"/>
	<cache name="FAILOVER_CACHE" maxElementsInMemory="500000" timeToLiveSeconds="120">
		<cacheEventListenerFactory class="RMICacheReplicatorFactory" properties="replicatePuts=false"/>
	</cache>
	<terracottaConfig url="x"><deeper/></terracottaConfig>
	<cache name="OTHER" maxEntriesLocalHeap="x"/>
</ehcache>`)
	if err != nil {
		t.Fatal(err)
	}
	if c.Listen != "10.0.0.1:4001" || c.Entries != 500_000 || !c.Async {
		t.Errorf("got %+v", c)
	}
	for i, want := range []string{"ehcache.xml:3: timeToLiveSeconds=120 has no meaning", "ehcache.xml:4: replicatePuts=false", "ehcache.xml:6: <terracottaConfig>", `ehcache.xml:7: cache "OTHER"`} {
		if i >= len(c.Notices) || !strings.Contains(c.Notices[i], want) {
			t.Errorf("notices %q, want %q", c.Notices, want)
		}
	}
}

// TestEhcacheAsPeopleWriteIt: references to properties, values in another letter case, and a number that only Java can have.
func TestEhcacheAsPeopleWriteIt(t *testing.T) {
	c, err := parse(t, `<ehcache>
	<cacheManagerPeerProviderFactory class="RMICacheManagerPeerProviderFactory" properties="peerDiscovery=Automatic, multicastGroupPort=${mirror.port}"/>
	<cache name="FAILOVER_CACHE" maxEntriesLocalHeap="1000000000" eternal="TRUE" timeToLiveSeconds="120">
		<cacheEventListenerFactory class="RMICacheReplicatorFactory" properties="replicateAsynchronously=False"/>
	</cache>
</ehcache>`)
	if err != nil || c.Port != 5000 || c.Entries != maxEntries || c.Async || len(c.Notices) != 1 || !strings.Contains(c.Notices[0], "at most 100000000 ids") {
		t.Errorf("%+v, %v", c, err)
	}
	_, err = parse(t, `<ehcache><cacheManagerPeerProviderFactory class="RMICacheManagerPeerProviderFactory" properties="multicastGroupPort=${port}"/></ehcache>`)
	if err == nil || !strings.Contains(err.Error(), "ehcache.xml:1: ${port}: the property port is not set; give it with -Dport=VALUE") {
		t.Error(err)
	}
}

// What is not known is said of attributes as of elements; what says that nothing is to be done is none.
func TestEhcacheAttributes(t *testing.T) {
	c, err := parse(t, `<ehcache><cache name="FAILOVER_CACHE" xml:space="default" timeToIdleSeconds="0" timeToLiveSecond="5"
	maxEntriesLocalHeap="10" overflowToDisk="true"/>
	<cache name="FAILOVER_CACHE" eternal="true" timeToIdleSeconds="60"/>
	<cache name="FAILOVER_CACHE" timeToIdleSeconds="60"/>
	<cache name="OTHER" overflowToDisk="true"/></ehcache>`)
	want := []string{
		"ehcache.xml:2: timeToLiveSecond of <cache> has no meaning for the mirror", "ehcache.xml:2: overflowToDisk of <cache> has no meaning for the mirror",
		"ehcache.xml:4: timeToIdleSeconds of <cache> has no meaning for the mirror", `ehcache.xml:5: cache "OTHER" is not the failover's, which is FAILOVER_CACHE`,
	}
	if err != nil || !slices.Equal(c.Notices, want) {
		t.Errorf("%v, %q, want %q", err, c.Notices, want)
	}
}

func TestEhcacheFaultsHaveTheirPlace(t *testing.T) {
	for name, c := range map[string]struct{ text, want string }{
		"no xml":     {"group=1", "no <ehcache>"},
		"other root": {"<beans/>", "ehcache.xml:1: the file begins with <beans>"},
		"cut off":    {"<ehcache>\n<cache name='FAILOVER_CACHE'>", "ehcache.xml:2"},
		"twice":      {"<ehcache/>\n<ehcache/>", "ehcache.xml:2"},
		"port": {"<ehcache>\n<cacheManagerPeerProviderFactory class='RMICacheManagerPeerProviderFactory' properties='multicastGroupPort=many'/></ehcache>",
			"ehcache.xml:2: multicastGroupPort=many"},
		"group":  {"<ehcache><cacheManagerPeerProviderFactory class='RMICacheManagerPeerProviderFactory' properties='multicastGroupAddress=x'/></ehcache>", "multicastGroupAddress=x"},
		"manual": {"<ehcache><cacheManagerPeerProviderFactory class='RMICacheManagerPeerProviderFactory' properties='peerDiscovery=manual'/></ehcache>", "want automatic"},
		"no multicast": {"<ehcache><cacheManagerPeerProviderFactory class='RMICacheManagerPeerProviderFactory' properties='multicastGroupAddress=10.0.0.1'/></ehcache>",
			"ehcache.xml:1: multicastGroupAddress=10.0.0.1: want an IPv4 multicast address"},
		"no such port": {"<ehcache><cacheManagerPeerProviderFactory class='RMICacheManagerPeerProviderFactory' properties='multicastGroupPort=70000'/></ehcache>",
			"ehcache.xml:1: multicastGroupPort=70000: want a whole number from 1 to 65535"},
		"hops":     {"<ehcache><cacheManagerPeerProviderFactory class='RMICacheManagerPeerProviderFactory' properties='timeToLive=256'/></ehcache>", "timeToLive=256"},
		"listener": {"<ehcache><cacheManagerPeerListenerFactory class='RMICacheManagerPeerListenerFactory' properties='port=x'/></ehcache>", "port=x"},
		"entries":  {"<ehcache><cache name='FAILOVER_CACHE' maxEntriesLocalHeap='-9'/></ehcache>", "maxEntriesLocalHeap=-9"},
		"async": {"<ehcache><cache name='FAILOVER_CACHE'><cacheEventListenerFactory class='RMICacheReplicatorFactory' properties='replicateAsynchronously=no'/></cache></ehcache>",
			"replicateAsynchronously=no: want true or false"},
		"ttl":  {"<ehcache><cache name='FAILOVER_CACHE' timeToLiveSeconds='-1'/></ehcache>", "timeToLiveSeconds=-1"},
		"huge": {"<ehcache>" + strings.Repeat("<a/>", 1<<18) + "</ehcache>", "can have at most"},
	} {
		if _, err := parse(t, c.text); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: error %v, want %q", name, err, c.want)
		}
	}
	if c, _ := parse(t, "<ehcache>"+strings.Repeat("<a/>", 1000)+"</ehcache>"); len(c.Notices) != maxNotices+1 {
		t.Errorf("%d notices", len(c.Notices))
	}
}

func FuzzEhcache(f *testing.F) {
	f.Add(sample)
	f.Add("<ehcache><cache name='FAILOVER_CACHE' maxEntriesLocalHeap='-9' timeToLiveSeconds='99999999999'/></ehcache>")
	f.Add("<!DOCTYPE x [<!ENTITY a 'b'>]><ehcache>&a;</ehcache>")
	f.Fuzz(func(t *testing.T, text string) {
		c, err := parse(t, text)
		if err == nil && (c.Entries < 0 || c.Port < 1 || c.Port > 65535 || !c.Group.IsMulticast()) {
			t.Errorf("%+v", c)
		}
		if len(c.Notices) > maxNotices+1 {
			t.Errorf("%d notices", len(c.Notices))
		}
	})
}
