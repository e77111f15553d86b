<!--
  Lists what NewStylesheet checks in a stylesheet and in those that it imports or includes, one item on a line:
  "version N" for each file, and "expression TEXT" for each attribute that may call a function that reads files.
-->
<xsl:stylesheet version="1.0" xmlns:xsl="http://www.w3.org/1999/XSL/Transform">
  <xsl:output method="text" encoding="UTF-8"/>
  <xsl:template match="/">
    <xsl:value-of select="concat('version ', normalize-space(xsl:*/@version | */@xsl:version), '&#10;')"/>
    <xsl:for-each select="//@*[contains(., 'document') or contains(., ':')][contains(., '(')]">
      <xsl:if test="parent::xsl:* or contains(., '{') or local-name() = 'select'">
        <xsl:value-of select="concat('expression ', normalize-space(), '&#10;')"/>
      </xsl:if>
    </xsl:for-each>
    <xsl:apply-templates select="document(*/xsl:import/@href | */xsl:include/@href)"/>
  </xsl:template>
</xsl:stylesheet>
