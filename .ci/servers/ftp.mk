# vsftpd, from Debian.
CONNECTOR_DEBS  += vsftpd
CONNECTOR_TESTS += ./bootstrap/components/ftp ./test/e2e/connectors
