#!/usr/bin/env python3
"""A stand-in for a JVM with Interlok and the Jolokia agent, for examples/interlok-warm. It runs one folder-to-folder channel, and has
the habits of Interlok 5.0.3 that the example must allow for:

- A call that fails has HTTP status 200.
- requestClose and SIGTERM interrupt the work, and the file in progress is deleted without any output.
- reset-wip-files renames the .wip files when the channel is initialised, and overwrites newer files.

For tests: a file whose content begins with "slow" stays in progress while messages/hold exists, and requestStart fails while a file
named broken exists.
"""
import http.server
import json
import os
import re
import signal
import threading
import uuid
from pathlib import Path
from xml.etree import ElementTree

adapter = ElementTree.parse("interlok/config/adapter.xml").getroot()
consumer = adapter.find(".//consumer")
ElementTree.SubElement(consumer, "wip-suffix").text = ".wip"  # Interlok reports its configuration with the defaults
for producer in adapter.iter("producer"):
    ElementTree.SubElement(producer, "fs-worker", {"class": "fs-nio-worker"})
source, target = (Path(e.findtext("base-directory-url").replace("file://localhost/", ""))
                  for e in (consumer, adapter.find(".//workflow-list/*/producer")))
ADAPTER = f"com.adaptris:type=Adapter,id={adapter.findtext('unique-id')}"
CHANNEL = f"com.adaptris:type=Channel,adapter={adapter.findtext('unique-id')},id={adapter.findtext('.//channel/unique-id')}"
beans = {ADAPTER: {"ComponentState": "StartedState", "Configuration": ElementTree.tostring(adapter, "unicode")},
         CHANNEL: {"ComponentState": "ClosedState"}}
interrupted = threading.Event()


def work():
    while not interrupted.wait(0.02):
        for file in sorted(source.iterdir()):
            if file.suffix == ".wip":
                continue
            claimed = file.rename(f"{file}.wip")
            content = claimed.read_bytes()
            while content.startswith(b"slow") and Path("messages/hold").exists():
                if interrupted.wait(0.02):
                    claimed.unlink()
                    return
            draft = Path("messages", str(uuid.uuid4()))
            draft.write_bytes(content)
            draft.rename(target / draft.name)
            claimed.unlink()


worker = threading.Thread(target=work)


def execute(operation):
    channel = beans[CHANNEL]
    if operation == "requestClose()":
        interrupted.set()
        if worker.is_alive():
            worker.join()
        channel["ComponentState"] = "ClosedState"
        return
    if channel["ComponentState"] == "ClosedState":
        for folder in source, target:
            folder.mkdir(parents=True, exist_ok=True)
        for file in source.glob("*.wip") if consumer.findtext("reset-wip-files") == "true" else []:
            file.replace(file.with_suffix(""))
        channel["ComponentState"] = "InitialisedState"
    if operation == "requestStart()" and channel["ComponentState"] != "StartedState":
        if Path("broken").exists():
            raise RuntimeError("the connection is refused")
        worker.start()
        channel["ComponentState"] = "StartedState"


class Agent(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        try:
            if request["type"] == "exec":
                value = execute(request["operation"])
            else:
                value = {name: {key: bean[key] for key in request["attribute"]}
                         for name, bean in beans.items() if name.startswith(request["mbean"].rstrip("*"))}
            body = {"status": 200, "value": value}
        except RuntimeError as error:
            body = {"status": 500, "error": str(error)}
        self.send_response_only(200)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())


def terminate(*_):
    execute("requestClose()")
    os._exit(0)


signal.signal(signal.SIGTERM, terminate)
if adapter.findtext(".//channel/auto-start") != "false":
    execute("requestStart()")
port = int(re.search(r"^port=(\d+)", Path("interlok/config/jolokia.properties").read_text(), re.M)[1])
http.server.ThreadingHTTPServer(("127.0.0.1", port), Agent).serve_forever()
