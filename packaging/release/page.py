"""The front page of a release: a web server need not list folders."""

from __future__ import annotations

from html import escape
from pathlib import Path

from release import apt
from release.folder import SIGNATURE, SUMS
from release.key import Key

PAGE = """\
<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>vmha {version}</title>
<style>
body {{ font: 1rem/1.5 sans-serif; max-width: 50rem; margin: auto; padding: 1rem }}
pre {{ background: #8882; padding: 1rem; overflow-x: auto }}
</style>
<h1>vmha {version}</h1>
<p>Highly available virtual machines on Pacemaker and Corosync.
<a href="manual/index.html">The manual</a> says which systems have been tested.</p>
<h2>Debian 12 and 13, Ubuntu 24.04</h2>
<pre>wget -O /etc/apt/sources.list.d/vmha.sources {url}/vmha.sources
apt update
apt install vmha</pre>
<h2>The RHEL 9 family</h2>
<p>Enable the repositories HighAvailability and CRB first.</p>
<pre>curl -fLo /etc/yum.repos.d/vmha.repo {url}/vmha.repo
dnf install vmha</pre>
<h2>The key's fingerprint</h2>
<pre>{fingerprint}</pre>
<h2>Files</h2>
<ul>
{links}
</ul>
</html>
"""


def write(release: Path, key: Key, url: str) -> None:
    """Write index.html, with links to the newest version's files."""
    version = apt.versions(release)[-1]
    paths = sorted(release.rglob(f"*vmha*[-_]{version}[-_.]*"))
    names = ["vmha.asc", SUMS, SIGNATURE]
    names += [escape(str(path.relative_to(release))) for path in paths]
    links = [f'<li><a href="{name}">{Path(name).name}</a></li>' for name in names]
    text = PAGE.format(
        version=version,
        url=escape(url),
        fingerprint=key.fingerprint,
        links="\n".join(links),
    )
    (release / "index.html").write_text(text, encoding="utf-8")
