package interlok

import "testing"

// Interlok starts with these mistakes, so they are warnings and not gaps.
func TestLikelyMistakesAreReported(t *testing.T) {
	file := configFolder(t, "adapter.xml", channelXML("", folderConsumer+`<service-collection class="branching-service-collection">
		<first-service-id>frist</first-service-id><services><null-service><unique-id>first</unique-id></null-service></services></service-collection>
		<producer class="fs-producer"><base-directory-url>${out}</base-directory-url><create-dirs>true</create-dirs></producer>`),
		"site.properties", "out=${base}/out")
	properties := map[string]string{"variable-substitution.properties.url": "file://localhost/./config/site.properties"}
	expectAll(t, imported(t, file, properties).Report(),
		"translated with differences", `there is no service "frist"`, "adapter.xml:3: base-directory-url: ${out} stays as text")
	properties["preProcessors"] = "variableSubstitution"
	expectAll(t, imported(t, file, properties).Report(), "${base} stays as text", "not ${out}")
}
