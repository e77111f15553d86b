# HAPI, as the sender and the receiver of HL7 messages over MLLP.
HAPI_VERSION       := 2.6.0
HAPI_SLF4J_VERSION := 1.7.36
HAPI_JODA_VERSION  := 2.12.7
HAPI               := $(TOOLS)/hapi-$(HAPI_VERSION)/lib/hapi-base-$(HAPI_VERSION).jar

CONNECTOR_SERVERS += $(HAPI)
CONNECTOR_TESTS   += ./bootstrap/components/connectors/mllp
STORIES_mllp      := TestMLLP

$(HAPI):
	$(call install,for artifact in org.slf4j:slf4j-api:$(HAPI_SLF4J_VERSION) joda-time:joda-time:$(HAPI_JODA_VERSION) \
		ca.uhn.hapi:hapi-structures-v251:$(HAPI_VERSION) ca.uhn.hapi:hapi-base:$(HAPI_VERSION); do \
		$(MAVEN_DEPENDENCY):copy -DoutputDirectory=$(@D) -Dartifact=$$artifact; done)

.PHONY: soak-mllp
soak: soak-mllp
soak-mllp: $(HAPI) ## as root: 10,000 HL7 messages through a floating address, while masters are killed and a machine is lost
	UNDERSTUDY_NETNS=1 go test -count=1 -vet=off -timeout=30m -v -run='^TestMLLP$$' ./test/e2e/netns -mllp.messages=10000
