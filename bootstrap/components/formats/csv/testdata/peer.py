"""Reads and writes CSV with Python's csv module, for python_test.go.

Standard input is a JSON list of jobs. For each job, standard output has the text that Python writes for its rows, and the rows that
Python reads from its text.
"""
import csv
import io
import json
import sys

results = []
for job in json.load(sys.stdin.buffer):
    text = io.StringIO(newline="")
    quoting = csv.QUOTE_ALL if job["QuoteAll"] else csv.QUOTE_MINIMAL
    for row in job["Rows"] or []:
        # With any other line ending, older versions leave some line breaks unquoted.
        line = io.StringIO(newline="")
        csv.writer(line, delimiter=job["Separator"], quoting=quoting, lineterminator="\r\n").writerow(row)
        text.write(line.getvalue()[:-2] + job["Ending"])
    try:
        rows = list(csv.reader(io.StringIO(job["Text"], newline=""), delimiter=job["Separator"], strict=True))
    except csv.Error:
        rows = None
    results.append({"Text": text.getvalue(), "Rows": rows})
json.dump(results, sys.stdout)
