"""The public symbols of the SDK's libraries, read from modules that are already built.

A symbol is listed under the library that users import, whichever module declares it.
"""

import json
import re
import tempfile
from collections import defaultdict
from pathlib import Path

from harness import run
from harness.system import PROGRAMS

LIBRARIES = ("MartletClient", "MartletCoordination", "MartletQuery", "MartletResilience", "MartletTesting")
DEFAULT = " = default"
# The compiler infers these, and which of them it lists depends on its version.
IMPLICIT_PROTOCOLS = {"BitwiseCopyable", "Copyable", "Escapable", "SendableMetatype"}


def public():
    commands = json.loads((PROGRAMS / "description.json").read_text())["swiftCommands"].values()
    modules = {each["moduleName"]: each["otherArguments"] for each in commands}
    own = [name for name in modules if name.startswith("Martlet")]
    with tempfile.TemporaryDirectory() as folder:
        graphs = {library: _extract(library, modules[library], own, Path(folder)) for library in LIBRARIES}
    names = {
        symbol["identifier"]["precise"]: ".".join(symbol["pathComponents"])
        for library in LIBRARIES
        for graph in graphs[library]
        for symbol in graph["symbols"]
    }
    qualifier = re.compile(rf"\b(?:{'|'.join(own)})\.")
    for library in LIBRARIES:
        for graph in graphs[library]:
            yield from (f"symbol {library} {qualifier.sub('', line)}" for line in _lines(graph, names))


def _extract(library, build_flags, own_modules, folder):
    output = folder / library
    output.mkdir()
    flags = ["-module-name", library, "-I", PROGRAMS / "Modules", "-output-dir", output]
    flags += ["-minimum-access-level", "public", "-skip-synthesized-members"]
    flags += [f"-experimental-allowed-reexported-modules={','.join(own_modules)}"]
    flags += ["-module-cache-path", folder / "cache"]
    rest = iter(build_flags)
    for word in rest:
        if word in ("-Xcc", "-target"):
            flags += [word, next(rest)]
    run("swift", "symbolgraph-extract", *flags, timeout=600)
    return [json.loads(path.read_text()) for path in output.iterdir()]


def _lines(graph, names):
    for symbol in graph["symbols"]:
        fragments = symbol["declarationFragments"]
        text = "".join("\0" if each["kind"] == "internalParam" else each["spelling"] for each in fragments)
        text = re.sub(
            r" ?\x00|@(inlinable|discardableResult|frozen) |\b(final|indirect) ", "", " ".join(text.split())
        )
        # To a caller, a constant is a property without a setter.
        text = re.sub(r"\blet (.*)", r"var \1 { get }", text).removesuffix(" { get set }")
        head, parameters, tail = _split(text)
        owner = ".".join(symbol["pathComponents"][:-1])
        yield (owner and f"{owner}: ") + head + ", ".join(parameters) + tail
    for each in graph["relationships"]:
        if each["kind"] == "conformsTo" and each["source"] in names:
            protocol = (names.get(each["target"]) or each["targetFallback"]).rpartition(".")[2]
            if protocol not in IMPLICIT_PROTOCOLS:
                yield f"{names[each['source']]}: conforms to {protocol}"


def _split(declaration):
    """The text before a function's parameters, the parameters without their default values, and the rest."""
    if not (opening := re.search(r"\b(func |init\b|subscript\b)[^(]*\(", declaration)):
        return declaration, [], ""
    parameters, depth, start = [], 0, opening.end()
    for token in re.compile(r'"[^"]*"|->|\.\.<| [<>]+ |[][()<>{},]').finditer(declaration, start):
        if depth == 0 and token[0] in ",)":
            parameters.append(re.sub(" = .*", DEFAULT, declaration[start : token.start()].strip()))
            start = token.end()
            if token[0] == ")":
                return declaration[: opening.end()], list(filter(None, parameters)), declaration[start - 1 :]
        depth += (token[0] in "([<{") - (token[0] in ")]>}")
    raise ValueError(f"unbalanced declaration: {declaration}")


def _accepts(parameters, old):
    rest = list(old)
    for parameter in parameters:
        if rest and rest[0] in (parameter, parameter.removesuffix(DEFAULT)):
            del rest[0]
        elif not parameter.endswith(DEFAULT):
            return False
    return not rest


def missing(released, current):
    """The released symbols that are gone or changed. New setters and optional parameters are additions."""
    overloads = defaultdict(list)
    for line in current:
        for head, parameters, tail in map(_split, (line, line + " { get }")):
            overloads[head, tail].append(parameters)

    def is_kept(head, old, tail):
        return any(_accepts(parameters, old) for parameters in overloads[head, tail])

    return [line for line in released if not is_kept(*_split(line))]
