"""A CIB with a failure, as Pacemaker itself records it."""

from __future__ import annotations

import subprocess

from lxml import etree


def failed_start(cib, device, node, folder):
    """Return the CIB after a device has failed to start on a node, and was stopped."""
    path = folder / "failed.xml"
    path.write_bytes(etree.tostring(cib))
    words = ["crm_simulate", "--xml-file", str(path), "--save-input", str(path)]
    for result in (f"{device}_start_0@{node}=1", f"{device}_stop_0@{node}=0"):
        words += ["--op-inject", result]
    subprocess.run(words, check=True, capture_output=True, timeout=60)
    return etree.parse(str(path)).getroot()
