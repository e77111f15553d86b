# SeaweedFS, from conda-forge.
SEAWEEDFS_VERSION := 4.18
SEAWEEDFS         := $(TOOLS)/seaweedfs-$(SEAWEEDFS_VERSION)/bin/weed

CONNECTOR_SERVERS += $(SEAWEEDFS)
CONNECTOR_TESTS   += ./bootstrap/components/files/s3 ./test/e2e/connectors

$(SEAWEEDFS):
	$(call conda,seaweedfs,$(SEAWEEDFS_VERSION),seaweedfs=$(SEAWEEDFS_VERSION))
