# vsftpd, from Debian.
CONNECTOR_DEBS  += vsftpd
CONNECTOR_TESTS += ./bootstrap/components/files/ftp ./test/e2e/connectors
