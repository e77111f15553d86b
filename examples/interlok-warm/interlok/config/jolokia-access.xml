<?xml version="1.0" encoding="UTF-8"?>
<!-- The agent allows only the calls of ctl. -->
<restrict>
  <commands>
    <command>version</command>
  </commands>
  <allow>
    <mbean>
      <name>com.adaptris:type=Adapter,*</name>
      <attribute mode="read">ComponentState</attribute>
      <attribute mode="read">Configuration</attribute>
    </mbean>
    <mbean>
      <name>com.adaptris:type=Channel,*</name>
      <attribute mode="read">ComponentState</attribute>
      <operation>requestInit*</operation>
      <operation>requestStart*</operation>
    </mbean>
  </allow>
</restrict>
