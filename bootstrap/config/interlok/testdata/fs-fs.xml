<?xml version="1.0" encoding="UTF-8"?>
<!-- Moves each file to another folder, and names it after its message. -->
<adapter>
  <unique-id>FS-FS-Adapter</unique-id>
  <message-error-handler class="null-processing-exception-handler"/>
  <channel-list>
    <channel>
      <unique-id>Channel1</unique-id>
      <consume-connection class="null-connection"/>
      <produce-connection class="null-connection"/>
      <workflow-list>
        <standard-workflow>
          <unique-id>Workflow1</unique-id>
          <message-metrics-interceptor>
            <timeslice-history-count>60</timeslice-history-count>
          </message-metrics-interceptor>
          <consumer class="fs-consumer">
            <destination class="configured-consume-destination">
              <destination>file:///./inbox</destination>
            </destination>
            <create-dirs>true</create-dirs>
            <poller class="fixed-interval-poller">
              <poll-interval>
                <interval>250</interval>
                <unit>MILLISECONDS</unit>
              </poll-interval>
            </poller>
          </consumer>
          <service-collection class="service-list"/>
          <producer class="fs-producer">
            <destination class="configured-produce-destination">
              <destination>file:///./outbox</destination>
            </destination>
            <create-dirs>true</create-dirs>
          </producer>
        </standard-workflow>
      </workflow-list>
    </channel>
  </channel-list>
</adapter>
