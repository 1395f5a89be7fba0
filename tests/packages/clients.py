"""The real apt and dnf, each with an empty root whose only source is a release."""

import shutil

from lab.commands import run

LIMIT_S = 300
APT_FOLDERS = (
    "etc/apt/apt.conf.d",
    "etc/apt/preferences.d",
    "etc/apt/sources.list.d",
    "var/cache/apt/archives/partial",
    "var/lib/apt/lists/partial",
    "var/lib/dpkg",
)


class Apt:
    def __init__(self, root, release):
        self.root = root
        for name in APT_FOLDERS:
            (root / name).mkdir(parents=True)
        (root / "apt.conf").write_text(f'Dir "{root}"; APT::Sandbox::User "root";\n')
        self.sources = root / "etc/apt/sources.list.d/vmha.sources"
        shutil.copy(release / "vmha.sources", self.sources)

    def download(self):
        script = "apt-get update --error-on=any && apt-get -y -d install vmha"
        environ = {"APT_CONFIG": f"{self.root}/apt.conf"}
        return run(["sh", "-c", script], LIMIT_S, check=False, environ=environ)

    def accepted(self):
        return [deb.name for deb in self.root.glob("var/cache/apt/archives/*.deb")]


class Dnf:
    def __init__(self, root, release):
        self.root = root
        (root / "etc/yum.repos.d").mkdir(parents=True)
        shutil.copy(release / "vmha.repo", root / "etc/yum.repos.d")

    def run(self, *words):
        argv = ["dnf", "-y", "--noplugins", "--releasever=9", "--repo=vmha"]
        argv += [f"--installroot={self.root}", *words]
        try:
            return run(argv, LIMIT_S, check=False)
        finally:  # dnf leaves a gpg-agent for each repository's keys
            for home in self.root.glob("var/cache/dnf/*/pubring"):
                run(
                    ["gpgconf", "--homedir", str(home), "--kill", "all"],
                    60,
                    check=False,
                )

    def installed(self):
        return run(["rpm", "--root", str(self.root), "-qa", "vmha*"], 60).stdout.split()
