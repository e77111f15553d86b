<?xml version="1.0" encoding="UTF-8"?>
<!-- The channels that Interlok still runs. README.md explains auto-start, reset-wip-files and temp-directory. -->
<adapter>
  <unique-id>in-java</unique-id>
  <message-error-handler class="standard-processing-exception-handler">
    <processing-exception-service class="standalone-producer">
      <producer class="fs-producer">
        <base-directory-url>file://localhost/./messages/bad</base-directory-url>
        <create-dirs>true</create-dirs>
        <temp-directory>file://localhost/./messages/tmp</temp-directory>
      </producer>
    </processing-exception-service>
  </message-error-handler>
  <channel-list>
    <channel>
      <unique-id>orders</unique-id>
      <auto-start>false</auto-start>
      <workflow-list>
        <standard-workflow>
          <unique-id>copy-orders</unique-id>
          <consumer class="fs-consumer">
            <base-directory-url>file://localhost/./messages/orders/in</base-directory-url>
            <create-dirs>true</create-dirs>
            <reset-wip-files>true</reset-wip-files>
            <poller class="fixed-interval-poller">
              <poll-interval>
                <unit>MILLISECONDS</unit>
                <interval>100</interval>
              </poll-interval>
            </poller>
          </consumer>
          <producer class="fs-producer">
            <base-directory-url>file://localhost/./messages/orders/out</base-directory-url>
            <create-dirs>true</create-dirs>
            <temp-directory>file://localhost/./messages/tmp</temp-directory>
          </producer>
        </standard-workflow>
      </workflow-list>
    </channel>
  </channel-list>
</adapter>
