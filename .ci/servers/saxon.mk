# Saxon-HE for the xslt service. Date patterns are compared with those of the JDK.
SAXON_VERSION       := 12.5
XMLRESOLVER_VERSION := 5.2.2
SAXON               := .tools/saxon-$(SAXON_VERSION)/lib/Saxon-HE-$(SAXON_VERSION).jar

CONNECTOR_SERVERS += $(SAXON)
CONNECTOR_TESTS   += ./bootstrap/components/formats/xml/program ./bootstrap/components/formats/datepattern ./bootstrap/components/formats/calendar

$(SAXON):
	for artifact in org.xmlresolver:xmlresolver:$(XMLRESOLVER_VERSION) net.sf.saxon:Saxon-HE:$(SAXON_VERSION); do \
		mvn -q -B org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy -DoutputDirectory="$(abspath $(@D))" -Dartifact=$$artifact || exit; \
	done
