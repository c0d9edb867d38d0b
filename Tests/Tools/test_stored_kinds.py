"""Whatever the source declares as stored belongs to a row of the table in the suite's stored_state.py."""

import ast
import re
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
TABLE = ROOT / "Tests/Conformance/suite/stored_state.py"
CASE = re.compile(r"^    +case (\w+.*)", re.M)
STORED_PROPERTY = re.compile(
    r"^    (?:[a-z()]+ )*(?<!static )(?:var|let) (\w+)(?:[^{\n]*| ?[^{\n]*\{\n +didSet.*)$", re.M
)

# The types that enumerate stored state. Their members here describe the cluster or its files, so that
# no operation on data carries them.
BOOKKEEPING = {
    "MetadataImage": "nodes placement members leavingMembers removed coordinators loads throttles trash"
    " lastGroup lastBroker tagged",
    "Tenancy": "byName deleted lastID version",
    "TenantRecord": "id tagged",
    "TenantAccess": "",
    "SnapshotChunkKind": "controlImage partition coordinator keyspaceAlarms keyspaceImport keyspaceMirror"
    " encoded fragment",
    "PartitionChunkKind": "header leaderEpochs",
    "CoordinatorChunkKind": "header consumers",
    "SystemKeyspaceName": "",
    "ValueType": "",
    "RowTag": "move moveLog garbage receipt transaction stagedWrites watch epoch quiet",
    "CachePrefixResource.Mode": "",
}


@pytest.fixture(scope="module")
def sources():
    return {path: path.read_text() for path in sorted((ROOT / "Sources").rglob("*.swift"))}


def members(name, sources):
    """The cases of an enum, or the stored properties of a struct; a nested type is named FILE.TYPE."""
    file, _, local = name.rpartition(".")
    indent = "    " if file else ""
    pattern = re.compile(rf"^{indent}(?:public )?(enum|struct) {local}\b.*?^{indent}}}", re.M | re.S)
    (found,) = (
        match for path, text in sources.items() if file in ("", path.stem) if (match := pattern.search(text))
    )
    if found[1] == "struct":
        return set(STORED_PROPERTY.findall(found[0]))
    return {case.split()[0] for line in CASE.findall(found[0]) for case in line.split(",")}


def claims():
    calls = (node for node in ast.walk(ast.parse(TABLE.read_text())) if isinstance(node, ast.Call))
    texts = [keyword.value.value for call in calls for keyword in call.keywords if keyword.arg == "holds"]
    return {name for text in texts for name in text.split()}


def test_every_declaration_has_a_row(sources):
    declared = {f"{name}.{member}" for name in BOOKKEEPING for member in members(name, sources)}
    excused = {f"{name}.{member}" for name, listed in BOOKKEEPING.items() for member in listed.split()}
    assert declared == claims() | excused, f"add a row to {TABLE.name}, or extend one and its `holds`"
