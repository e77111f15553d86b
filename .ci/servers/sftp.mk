# OpenSSH, from Debian.
CONNECTOR_DEBS  += openssh-server openssh-sftp-server openssh-client
CONNECTOR_TESTS += ./bootstrap/components/files/sftp ./test/e2e/connectors
