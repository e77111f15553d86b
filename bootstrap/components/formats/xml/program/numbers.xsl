<!-- The functions that rewrite.go calls. They have the prefix xml, because the declaration of any other prefix would be copied to the output. -->
<xsl:stylesheet version="1.0" xmlns:xsl="http://www.w3.org/1999/XSL/Transform"
    xmlns:func="http://exslt.org/functions" xmlns:exsl="http://exslt.org/common" extension-element-prefixes="func">

  <func:function name="xml:is-number">
    <xsl:param name="x"/>
    <func:result select="exsl:object-type($x) = 'number'"/>
  </func:function>

  <!-- string(), without the exponent of large and small numbers, and without the stray 16th digit of those between 1 and 10. -->
  <func:function name="xml:text">
    <xsl:param name="x"/>
    <xsl:choose>
      <xsl:when test="exsl:object-type($x) != 'number' or (string-length($x) &lt; 17 and not(contains($x, 'e')))">
        <func:result select="string($x)"/>
      </xsl:when>
      <xsl:when test="$x &lt; 0">
        <func:result select="concat('-', xml:text(-$x))"/>
      </xsl:when>
      <xsl:when test="$x >= 1e15 and $x &lt; 1e16">
        <func:result select="concat(xml:text(($x - $x mod 10) div 10), $x mod 10)"/>
      </xsl:when>
      <xsl:when test="contains($x, 'e')">
        <func:result select="xml:plain(translate(substring-before($x, 'e'), '.', ''), translate(substring-after($x, 'e'), '+', '') + 1)"/>
      </xsl:when>
      <xsl:when test="$x >= 1 and $x &lt; 10 and (round($x * 1e14) mod 1000 = 0 or round($x * 1e14) div 1e14 = $x)">
        <func:result select="xml:plain(translate(substring-before(round($x * 1e14), 'e'), '.', ''), substring-after(round($x * 1e14), '+') - 13)"/>
      </xsl:when>
      <xsl:otherwise>
        <func:result select="string($x)"/>
      </xsl:otherwise>
    </xsl:choose>
  </func:function>

  <!-- Corrects a number that misses an integer or a half by its last bits, as 19.99 * 100 does. -->
  <func:function name="xml:decimal">
    <xsl:param name="x"/>
    <xsl:variable name="near" select="round($x * 2) div 2"/>
    <xsl:variable name="error" select="$x div $near - 1"/>
    <xsl:choose>
      <xsl:when test="$error * $error &lt; 1e-30 or ($x - $near) * ($x - $near) &lt; 1e-20"><func:result select="$near"/></xsl:when>
      <xsl:otherwise><func:result select="$x"/></xsl:otherwise>
    </xsl:choose>
  </func:function>

  <!-- Writes digits with the decimal point after the first $point of them. -->
  <func:function name="xml:plain">
    <xsl:param name="digits"/>
    <xsl:param name="point"/>
    <xsl:choose>
      <xsl:when test="$point &lt; 1"><func:result select="xml:plain(concat('0', $digits), $point + 1)"/></xsl:when>
      <xsl:when test="$point > string-length($digits)"><func:result select="xml:plain(concat($digits, '0'), $point)"/></xsl:when>
      <xsl:when test="$point = string-length($digits)"><func:result select="$digits"/></xsl:when>
      <xsl:otherwise><func:result select="concat(substring($digits, 1, $point), '.', substring($digits, $point + 1))"/></xsl:otherwise>
    </xsl:choose>
  </func:function>

  <!--
    Rounds a number that lies halfway between two results of format-number to the even one. $ones and $twos are 1/9 and 2/9 in the same
    format, which shows the decimal places of any picture. libxml2 can misread a number by its last bit, hence the tolerance.
  -->
  <func:function name="xml:half-even">
    <xsl:param name="x"/>
    <xsl:param name="ones"/>
    <xsl:param name="twos"/>
    <xsl:variable name="scale" select="number(concat('1e', string-length(translate($twos, '1', '')) - string-length(translate($ones, '1', ''))))"/>
    <xsl:variable name="below" select="floor($x * $scale)"/>
    <xsl:variable name="error" select="$x * $scale div ($below + 0.5) - 1"/>
    <xsl:choose>
      <xsl:when test="$error > -5e-16 and $error &lt; 5e-16 and $below > -1e14 and $below &lt; 1e14">
        <func:result select="($below + 0.25 + ($below mod 2 != 0) * 0.5) div $scale"/>
      </xsl:when>
      <xsl:otherwise><func:result select="$x"/></xsl:otherwise>
    </xsl:choose>
  </func:function>
</xsl:stylesheet>
