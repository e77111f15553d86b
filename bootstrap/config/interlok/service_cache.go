package interlok

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const (
	cacheStep    = "memory_cache"
	addToCache   = "add-single-value-to-cache"
	getFromCache = "get-single-value-from-cache"
)

// cacheServices use one entry of a cache in memory.
func cacheServices() map[string]service {
	return map[string]service{
		addToCache:   setInCache,
		getFromCache: readFromCache,
		"remove-key-from-cache": func(s *scope, e *element) []step {
			config, _ := cacheCall(s, e, "delete")
			return []step{{kind: cacheStep, config: config}}
		},
	}
}

// cacheCall returns the options of a call of the cache that e uses, and the limits of that cache.
func cacheCall(s *scope, e *element, operation string) (config, limits *object) {
	name, limits := cacheOf(s, e)
	e.differs("the cache is empty after a takeover, also for a message that continues from a later step; " +
		"a message that is repeated on the same master finds what it has stored")
	key := e.required("key")
	if key != nil && strings.TrimSpace(key.value) == "" {
		key.gap("the key is empty")
	}
	return fields("name", name, "operation", operation, "key", interpolation(s, key, key.ownRef())), limits
}

// cacheOf returns the name and the limits of the cache that e uses.
func cacheOf(s *scope, e *element) (name string, limits *object) {
	connection := s.connection(e.child("connection"))
	if !needs(connection, e, "cache-connection") {
		return "", fields()
	}
	instance := connection.required("cache-instance")
	switch instance.kind() {
	case "default-ehcache":
		name, limits = ehcacheName(s, instance), ehcacheLimits(instance)
	case "expiring-map-cache":
		if connection.name == "connection" {
			connection.gap("no other service can use this cache; make it a shared connection")
		}
		instance.only("expiration-policy", "ACCESSED")
		entries, idle := instance.integer("max-entries", 1024), instance.duration("expiration", time.Minute)
		if entries < 1 || idle < time.Millisecond {
			instance.gap("max-entries and expiration must be above 0")
		}
		name, limits = connection.id(), fields("idle", idle, "max-entries", entries)
	case "basic-jsr107-cache":
		const property, inMemory = "javax.cache.spi.CachingProvider", "org.jsr107.ri.spi.RICachingProvider"
		if s.system.apply(property) != inMemory {
			instance.gap("the provider on the class path may be shared or persistent; if it is cache-ri-impl, set sysprop.%s=%s", property, inMemory)
		}
		instance.ignore("shutdown-cache-manager-on-close")
		name, limits = "jsr107-"+instance.required("cache-name").ownText(), fields()
	default:
		instance.unsupported("this cache is not supported, because it may be shared or persistent; supported: default-ehcache and expiring-map-cache")
		return "", fields()
	}
	instance.child("event-listener").child("listeners") // any listener in it stays unread
	definition := "cache\n" + name
	if first := s.claimed[definition]; first == nil {
		s.claimed[definition] = instance
	} else if first != instance && (first.kind() == "expiring-map-cache" || instance.kind() != first.kind() || !sameOptions(ehcacheLimits(first), limits)) {
		instance.gap("the cache on line %d has the same name, but other settings", first.line)
	}
	return name, limits
}

func sameOptions(a, b *object) bool {
	return slices.Equal(a.keys, b.keys) && slices.Equal(a.values, b.values)
}

// ehcacheName returns the name under which all connections share a cache. A definition in ehcache.xml would replace theirs.
func ehcacheName(s *scope, e *element) string {
	name := e.text("cache-name", "ADAPTER_DEFAULT_CACHE")
	file, _ := os.ReadFile(filepath.Join(s.configDir, "ehcache.xml")) // the file is optional
	if strings.Contains(strings.ReplaceAll(string(file), "'", `"`), `"`+name+`"`) {
		e.gap("ehcache.xml defines the cache %s, and its settings are not supported", name)
	}
	if strings.TrimSpace(name) == "" {
		e.gap("the cache-name is empty")
	}
	return name
}

func ehcacheLimits(e *element) *object {
	e.ignore("cache-cleanup-interval", "shutdown-cache-manager-on-close")
	e.only("eviction-policy", "LRU")
	entries := e.integer("max-elements-in-memory", 0)
	ttl, idle := e.duration("time-to-live", 0).Truncate(time.Second), e.duration("time-to-idle", 0).Truncate(time.Second)
	if ttl > 0 && idle > 0 { // Ehcache then applies the second only to entries that have been read
		e.gap("time-to-live and time-to-idle are not supported together")
	}
	if entries > 0 {
		e.differs("a full cache removes the least recently used entry; Ehcache chooses it from a sample")
	}
	return fields().setIf(ttl > 0, "ttl", ttl).setIf(idle > 0, "idle", idle).setIf(entries > 0, "max-entries", entries)
}

func setInCache(s *scope, e *element) []step {
	config, limits := cacheCall(s, e, "set")
	switch translator := e.required("value-translator"); translator.kind() {
	case "byte-payload-cache-value-translator":
	case "string-payload-cache-translator":
		translator.ignore("char-encoding") // it applies when a value is read
		config.setIf(s.charsetVaries, "value", interpolate(contentText(s))).set("charset", "utf-8")
	case "metadata-cache-value-translator":
		translator.differs("a message without this metadata fails")
		config.set("value", interpolate(storedValue(s, translator.required("metadata-key"))))
	case "static-cache-value-translator":
		config.set("value", interpolation(s, translator, translator.required("value").ownRef()))
	default:
		translator.unsupported("this value translator is not supported")
	}
	for i, key := range limits.keys {
		config.set(key, limits.values[i])
	}
	return []step{{kind: cacheStep, config: config}}
}

func readFromCache(s *scope, e *element) []step {
	e.only("exception-if-not-found", "true")
	config, _ := cacheCall(s, e, "get")
	steps := []step{{kind: cacheStep, config: config}}
	switch translator := e.required("value-translator"); translator.kind() {
	case "byte-payload-cache-value-translator":
	case "string-payload-cache-translator":
		translator.only("char-encoding", "", "UTF-8", "ISO-8859-1")
		name := translator.text("char-encoding", "")
		if name == "" {
			if s.charsetVaries {
				steps = append(steps, mapping("root = "+asContent(s, "content()")))
			}
			break
		}
		if s.consumer.kind() != jettyConsumer || !strings.EqualFold(name, "UTF-8") && !onlyResponseFollows(s, e) {
			translator.gap("char-encoding is supported only in a workflow that serves HTTP, and ISO-8859-1 only directly before the response")
		}
		config.set("charset", strings.ToLower(name))
		steps = append(steps, mapping("meta "+charsetKey+" = "+quote(name)))
	case "metadata-cache-value-translator":
		key := translator.required("metadata-key").ownText()
		setMetadata(translator, key, "") // reports the keys that cannot be set
		config.set("to", key)
	default:
		translator.unsupported("this value translator is not supported")
	}
	return steps
}

// onlyResponseFollows reports whether nothing after the service e reads the content as text.
func onlyResponseFollows(s *scope, e *element) bool {
	list := s.workflow.child("service-collection")
	if e.parent.parent != list || list.kind() != "service-list" || s.mentions("%payload") ||
		!slices.Contains([]string{"", "null-message-producer", "jetty-standard-response-producer"}, s.workflow.child("producer").kind()) {
		return false
	}
	later := e.parent.children[slices.Index(e.parent.children, e)+1:]
	return !slices.ContainsFunc(later, func(c *element) bool { return c.kind() != "jetty-response-service" })
}

// ifCached translates an if-then-otherwise whose condition is exists-in-cache.
func ifCached(s *scope, e *element) []step {
	const found = "understudy_cached"
	lookup, then := e.child("condition"), e.child("then")
	config, _ := cacheCall(s, lookup, "exists")
	var adds, reads bool
	s.walk(func(c *element) { adds = adds || c.kind() == addToCache })
	then.walk(func(c *element) { reads = reads || c.kind() == getFromCache })
	if adds && !reads {
		lookup.gap("a check for duplicates by a cache is not supported, because a repeated message would be taken for its own duplicate; " +
			"use the workflow's message-id")
	}
	branch := func(body *element) []step {
		return append(mappingOf("meta "+found+" = deleted()"), services(s, body.child("service"))...)
	}
	return append([]step{{kind: cacheStep, config: config.set("to", found)}},
		firstOf([]choice{{"@" + found + ` == "true"`, branch(then)}, {"true", branch(e.child("otherwise"))}})...)
}
