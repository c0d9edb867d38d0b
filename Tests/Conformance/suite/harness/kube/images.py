"""Images as root directories: the programs of Debian's slim image, plus the files that a Dockerfile adds."""

import functools
import re
import shlex
from dataclasses import dataclass, field
from pathlib import Path

from ..cluster import MARTLET
from ..system import ROOT, run

CHART = ROOT / "Deploy/helm/martlet"
REPOSITORY = "registry.example.org/martlet"
_VERSION = re.search(r'^appVersion: "(.*)"', (CHART / "Chart.yaml").read_text(), re.M)[1]
MARTLET_IMAGE = f"{REPOSITORY}:{_VERSION}"
NEXT_IMAGE = f"{REPOSITORY}:next"
BROKEN_IMAGE = f"{REPOSITORY}:broken"
SET_IMAGE = f"--set=image.repository={REPOSITORY}"
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
# debian:bookworm-slim consists of the packages with the priority "required". These have programs of interest.
SLIM_PACKAGES = "bash coreutils dash diffutils findutils grep gzip hostname libc-bin mawk sed tar util-linux"


@functools.cache
def slim_programs():
    files = run("dpkg-query", "--listfiles", *SLIM_PACKAGES.split()).stdout.splitlines()
    programs = {Path(file).name: Path(file).resolve() for file in files if re.match("(/usr)?/bin/", file)}
    return programs | {"awk": programs["mawk"]}


@functools.cache
def library_folders(file):
    """Where the libraries of the test build are, unless that is /usr/lib."""
    libraries = re.findall(r"=> (/\S+)", run("ldd", file, check=False).stdout)
    return {Path(path).parent for path in libraries if not Path(path).resolve().is_relative_to("/usr/lib")}


@dataclass
class Image:
    """`files` maps paths in the image to local files. The first one is the default entry point."""

    files: dict
    entrypoint: list = field(default_factory=list)
    user: int = 10001

    def __post_init__(self):
        self.entrypoint = self.entrypoint or [next(iter(self.files))]

    def unpack(self, root):
        """Create the root directory. Returns the read-only bind mounts that complete it, by target."""
        for folder in ("usr/bin", "etc", "tmp", "run", "var", "dev", "proc"):
            (root / folder).mkdir(parents=True)
        links = {"bin": "usr/bin", "lib": "usr/lib", "lib64": "usr/lib64", "var/run": "../run"}
        links |= {"dev/fd": "/proc/self/fd", "dev/stdin": "fd/0", "dev/stdout": "fd/1", "dev/stderr": "fd/2"}
        links |= {f"usr/bin/{name}": f"/.host{path}" for name, path in slim_programs().items()}
        for name, target in links.items():
            (root / name).symlink_to(target)
        (root / "etc/nsswitch.conf").write_text("hosts: files dns\n")
        mounts = {"/.host/usr/bin": "/usr/bin"}
        mounts |= {path: path for path in ("/usr/lib", "/usr/lib64") if Path(path).exists()}
        for file in self.files.values():
            mounts |= {str(folder): folder for folder in library_folders(file)}
        return mounts | self.files


def martlet_images(folder):
    """The Dockerfile's image, the same under another tag, and one whose server exits at once."""
    files = {}
    for line in (ROOT / "Dockerfile").read_text().split("\nFROM ")[-1].splitlines():
        if line.startswith("COPY "):
            *flags, source, target = shlex.split(line)[1:]
            if source.endswith("/bin/martlet") or not flags:
                files[target] = MARTLET if flags else ROOT / source
    broken = folder / "broken-martlet"
    broken.write_text(
        '#!/bin/sh\n[ "$1" = start ] || exec /usr/local/bin/martlet-working "$@"\n'
        'echo "this version is broken" >&2\nexit 1\n'
    )
    broken.chmod(0o755)
    broken_files = files | {"/usr/local/bin/martlet": broken, "/usr/local/bin/martlet-working": MARTLET}
    return {MARTLET_IMAGE: Image(files), NEXT_IMAGE: Image(files), BROKEN_IMAGE: Image(broken_files)}
