"""Packs the agent and the code generated from agent.proto into one executable file, so that its checksum covers all of them.

The file runs with the Python that has run this script, and therefore finds the packages of that virtual environment.
"""

import argparse
import os
import shutil
import subprocess
import sys
import tempfile
import zipapp
from pathlib import Path

HERE = Path(__file__).resolve().parent

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("file", type=Path, help="the plugin to write, such as lib/limit")
parser.add_argument("--proto", type=Path, default=HERE.parent.parent / "proto", help="the folder proto of Understudy")
args = parser.parse_args()

with tempfile.TemporaryDirectory() as work:
    for source in HERE.glob("*.py"):
        if source.name != "build.py":
            shutil.copy(source, work)
    subprocess.run([
        sys.executable, "-m", "grpc_tools.protoc", f"-I{args.proto}", f"--python_out={work}", f"--grpc_python_out={work}",
        "understudy/profiler/v1/agent.proto",
    ], check=True)
    # A running node may start the plugin at any time, so the file is replaced in one step.
    args.file.parent.mkdir(parents=True, exist_ok=True)
    unfinished = args.file.with_name("." + args.file.name)
    zipapp.create_archive(work, unfinished, interpreter=sys.executable, main="agent:main")
    unfinished.chmod(0o755)
    os.replace(unfinished, args.file)
