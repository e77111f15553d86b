<?xml version="1.0" encoding="UTF-8"?>
<!-- The channels that Understudy runs. -->
<adapter>
  <unique-id>moved</unique-id>
  <message-error-handler class="standard-processing-exception-handler">
    <processing-exception-service class="standalone-producer">
      <producer class="fs-producer">
        <base-directory-url>file://localhost/./messages/bad</base-directory-url>
        <create-dirs>true</create-dirs>
      </producer>
    </processing-exception-service>
  </message-error-handler>
  <channel-list>
    <channel>
      <unique-id>invoices</unique-id>
      <workflow-list>
        <standard-workflow>
          <unique-id>copy-invoices</unique-id>
          <consumer class="fs-consumer">
            <base-directory-url>file://localhost/./messages/invoices/in</base-directory-url>
            <create-dirs>true</create-dirs>
            <poller class="fixed-interval-poller">
              <poll-interval>
                <unit>MILLISECONDS</unit>
                <interval>100</interval>
              </poll-interval>
            </poller>
          </consumer>
          <producer class="fs-producer">
            <base-directory-url>file://localhost/./messages/invoices/out</base-directory-url>
            <create-dirs>true</create-dirs>
          </producer>
        </standard-workflow>
      </workflow-list>
    </channel>
  </channel-list>
</adapter>
