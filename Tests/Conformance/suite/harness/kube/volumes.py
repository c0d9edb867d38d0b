"""A provisioner of local directories, and the volumes of a Pod."""

import base64
import os
import shutil
import tempfile
from pathlib import Path

from .api import key


class VolumeUnavailable(Exception):
    pass


class Volumes:
    def __init__(self, api, folder):
        self._api = api
        self._folder = folder
        self._provisioned = set()
        self._sources = {"secret": api.watch("/api/v1/secrets"), "configMap": api.watch("/api/v1/configmaps")}
        self._claims = api.watch("/api/v1/persistentvolumeclaims", self._provision)

    def directory(self, claim):
        """Where a PersistentVolumeClaim's files are. A new claim of the same name starts empty."""
        return self._folder / f"pvc-{claim['metadata']['uid']}"

    def _provision(self, claim):
        directory = self.directory(claim)
        if directory in self._provisioned:
            return
        self._provisioned.add(directory)
        (directory / "lost+found").mkdir(parents=True, mode=0o700)
        spec = {
            "accessModes": claim["spec"]["accessModes"],
            "capacity": claim["spec"]["resources"]["requests"],
            "storageClassName": claim["spec"].get("storageClassName", ""),
            "claimRef": {name: claim["metadata"][name] for name in ("namespace", "name", "uid")},
            "hostPath": {"path": str(directory)},
        }
        self._api.call(
            "POST", "/api/v1/persistentvolumes", {"metadata": {"name": directory.name}, "spec": spec}
        )

    def data(self, kind, namespace, name, optional=False):
        """The values of a Secret or ConfigMap, as bytes."""
        item = self._sources[kind].get((namespace, name))
        if item is None and not optional:
            raise VolumeUnavailable(f'{kind} "{name}" not found')
        decode = base64.b64decode if kind == "secret" else str.encode
        return {name: decode(value) for name, value in (item or {}).get("data", {}).items()}

    def prepare(self, pod, volume, directory):
        """Create or refresh a volume, by default in `directory`. Returns its path."""
        namespace = pod["metadata"]["namespace"]
        group = pod["spec"].get("securityContext", {}).get("fsGroup")
        ((kind, source),) = ((kind, source) for kind, source in volume.items() if kind != "name")
        if kind == "hostPath":
            return Path(source["path"])
        if kind == "persistentVolumeClaim":
            if not (claim := self._claims.get((namespace, source["claimName"]))):
                raise VolumeUnavailable(f'claim "{source["claimName"]}" not found')
            directory = self.directory(claim)
            if group is not None:
                os.chown(directory, -1, group)
                directory.chmod(0o2775)
            return directory
        is_new = not directory.exists()
        directory.mkdir(parents=True, exist_ok=True)
        if kind == "emptyDir":
            directory.chmod(0o777)
        elif kind == "projected":
            if is_new or not (directory / "..data").exists():
                parts = (self._files(pod, *item) for part in source["sources"] for item in part.items())
                _project(directory, dict(file for part in parts for file in part.items()), source, group)
        else:
            _project(directory, self._files(pod, kind, source), source, group)
        return directory

    def _files(self, pod, kind, source):
        namespace, _ = key(pod)
        if kind == "downwardAPI":
            return {
                item["path"]: field(pod, item["fieldRef"]["fieldPath"]).encode() for item in source["items"]
            }
        if kind == "serviceAccountToken":
            account = pod["spec"]["serviceAccountName"]
            path = f"/api/v1/namespaces/{namespace}/serviceaccounts/{account}/token"
            return {source["path"]: self._api.call("POST", path, {"spec": {}})["status"]["token"].encode()}
        assert kind in self._sources, f"volumes of the kind {kind} are not supported"
        optional = source.get("optional", False)
        data = self.data(kind, namespace, source.get("secretName") or source["name"], optional)
        items = source.get("items") or [{"key": name, "path": name} for name in data]
        if not optional and (missing := [item["key"] for item in items if item["key"] not in data]):
            raise VolumeUnavailable(f"references non-existent {kind} key: {missing[0]}")
        return {item["path"]: data[item["key"]] for item in items if item["key"] in data}


def field(pod, path):
    """A value of the downward API."""
    path, _, subscript = path.partition("['")
    section, name = path.split(".")
    value = pod[section].get(name, {} if subscript else "")
    return value.get(subscript.removesuffix("']"), "") if subscript else value


def _project(directory, files, source, group):
    """Replace the files as the kubelet does: each is a link through `..data`, which changes atomically."""
    current = directory / "..data"
    old = current.resolve() if current.exists() else None
    if old and {path.name: path.read_bytes() for path in old.iterdir()} == files:
        return
    new = Path(tempfile.mkdtemp(prefix="..", dir=directory))
    new.chmod(0o755)
    for name, content in files.items():
        (new / name).write_bytes(content)
        (new / name).chmod(source["defaultMode"] | (0 if group is None else 0o440))
        os.chown(new / name, -1, -1 if group is None else group)
        if not (directory / name).is_symlink():
            (directory / name).symlink_to(f"..data/{name}")
    (directory / "..next").symlink_to(new.name)
    (directory / "..next").replace(current)
    if old:
        shutil.rmtree(old)
