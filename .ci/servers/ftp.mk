# vsftpd, Pure-FTPd and ProFTPD, from Debian. The packages conflict, so they are unpacked, with the libraries that are not installed.
FTP_SERVERS := $(TOOLS)/ftp-debian

CONNECTOR_SERVERS += $(FTP_SERVERS)/bin/vsftpd
CONNECTOR_TESTS   += ./bootstrap/components/files/ftp ./test/e2e/connectors

$(FTP_SERVERS)/bin/vsftpd:
	rm -rf $(FTP_SERVERS); mkdir -p $(FTP_SERVERS)/debs
	cd $(FTP_SERVERS)/debs && apt-get download -q vsftpd pure-ftpd proftpd-core proftpd-mod-crypto $$(for server in vsftpd pure-ftpd proftpd-mod-crypto; do \
		apt-get install -s --no-install-recommends $$server | awk '$$1 == "Inst" && $$2 ~ /^lib/ { print $$2 }'; done)
	cd $(FTP_SERVERS) && for deb in debs/*.deb; do dpkg -x $$deb .; done && rm -r debs && mkdir -p lib bin && \
		find lib usr/lib -mindepth 2 -name 'lib*.so*' -exec ln -sf ../{} lib \; && ln -s ../usr/sbin/pure-ftpd ../usr/sbin/proftpd ../usr/sbin/vsftpd bin
