# What the examples need besides the servers of the connectors.
CONNECTOR_DEBS += curl
