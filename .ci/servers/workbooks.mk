# The programs whose workbooks the tests read, and that read ours.
CONNECTOR_DEBS  += python3-openpyxl libreoffice-calc-nogui
CONNECTOR_TESTS += ./bootstrap/components/formats/xlsx

.PHONY: soak-workbook
soak: soak-workbook
soak-workbook: ## a workbook of 500,000 rows over a takeover, within the memory limit
	go test -count=1 -vet=off -timeout=30m -v -run=TestWorkbookContinuesAfterATakeover ./test/e2e -workbook.rows=500000
