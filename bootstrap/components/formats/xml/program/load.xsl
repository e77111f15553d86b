<!-- Loads the files that a stylesheet imports, includes or names in document(), so that xsltproc reports those that it cannot load. -->
<xsl:stylesheet version="1.0" xmlns:xsl="http://www.w3.org/1999/XSL/Transform">
  <xsl:output method="text"/>
  <xsl:template match="/">
    <xsl:apply-templates select="//@*[contains(., 'document')]"/>
    <xsl:apply-templates select="document(*/xsl:import/@href | */xsl:include/@href)"/>
  </xsl:template>
  <xsl:template match="@*" name="load">
    <xsl:param name="text" select="."/>
    <xsl:variable name="rest" select="substring-after($text, 'document')"/>
    <xsl:if test="starts-with(normalize-space($rest), '(')">
      <xsl:variable name="quote" select="substring(normalize-space(substring-after($rest, '(')), 1, 1)"/>
      <xsl:value-of select="count(document(substring-before(substring-after($rest, $quote), $quote), ..))"/>
    </xsl:if>
    <xsl:if test="contains($rest, 'document')">
      <xsl:call-template name="load">
        <xsl:with-param name="text" select="$rest"/>
      </xsl:call-template>
    </xsl:if>
  </xsl:template>
</xsl:stylesheet>
