"""Encodes the oldest version of any Kafka request from Protocols/kafka, and finds a response's errors."""

import io
import re
import struct

from harness import ROOT

WIDTHS = {"bool": 1, "int8": 1, "int16": 2, "uint16": 2, "error": 2, "int32": 4, "int64": 8, "uuid": 16}
LENGTH_WIDTHS = {"text": 2, "string": 2, "bytes": 4, "records": 4}


def outline(text):
    """Parse indented lines into pairs of words and children."""
    levels = [[]]
    for indent, line in re.findall(r"^( *)(\w.*)", text, re.MULTILINE):
        del levels[len(indent) // 4 + 1 :]
        levels[-1].append((line.split(), children := []))
        levels.append(children)
    return levels[0]


class Message:
    def __init__(self, lines, version, flexible):
        self.version, self.flexible, self.structs = version, flexible, {}
        self._define("", lines)

    def _define(self, struct_name, lines):
        fields = self.structs[struct_name] = []
        for (name, kind, *rest), children in lines:
            if children:
                self._define(kind.split("?")[0].strip("[]"), children)
            versions, _, default = " ".join(rest).partition("= ")
            if (
                name != "struct"
                and "tag" not in rest
                and int(re.match(r"\d*", versions)[0] or 0) <= self.version
            ):
                fields.append((name, kind, default))

    def _length(self, count, width):
        if self.flexible:
            assert count < 127
            return bytes([count + 1])
        return count.to_bytes(width, "big", signed=True)

    def encode(self, values, name="", kind="", default=""):
        """`values` has fields of any depth by name. A list has one element, or none if its value is []."""
        kind, value = kind.split("?")[0], values.get(name)
        is_null = value is None and (default == "null" or name in values)
        if kind.startswith("["):
            if is_null or value == []:
                return self._length(-is_null, 4)
            return self._length(1, 4) + self.encode(values, name, kind[1:-1])
        if kind in WIDTHS:
            number = value if value is not None else default == "true" or int(default or 0)
            return number.to_bytes(WIDTHS[kind], "big", signed=True)
        if kind in LENGTH_WIDTHS:
            data = value.encode() if isinstance(value, str) else value or b""
            return self._length(-1 if is_null else len(data), LENGTH_WIDTHS[kind]) + data
        if is_null:
            return b"\xff"
        return b"".join(self.encode(values, *field) for field in self.structs[kind]) + bytes(self.flexible)

    def fields(self, stream, name="", kind=""):
        """Yield the name, type and value of each field that is not a list or a structure."""
        kind, nullable, _ = kind.partition("?")
        if kind in WIDTHS:
            yield name, kind, _integer(stream, WIDTHS[kind])
        elif kind not in self.structs:
            count = _varint(stream) - 1 if self.flexible else _integer(stream, LENGTH_WIDTHS.get(kind, 4))
            if kind in LENGTH_WIDTHS:
                yield name, kind, stream.read(max(count, 0)).decode(errors="replace")
            else:
                for _ in range(count):
                    yield from self.fields(stream, name, kind[1:-1])
        elif not nullable or _integer(stream, 1) > 0:
            for field in self.structs[kind]:
                yield from self.fields(stream, *field[:2])
            for _ in range(self.flexible and _varint(stream)):
                _varint(stream)
                stream.read(_varint(stream))


def _integer(stream, width):
    return int.from_bytes(stream.read(width), "big", signed=True)


def _varint(stream):
    (byte,) = stream.read(1)
    return byte if byte < 128 else byte - 128 + (_varint(stream) << 7)


class API:
    def __init__(self, words, request, response):
        self.key, self.version = int(words[1]), int(words[3].split("-")[0])
        self.flexible = "flexible" in words and int(words[5].rstrip("+")) <= self.version
        self.request, self.response = (
            Message(lines, self.version, self.flexible) for _, lines in (request, response)
        )

    def frame(self, values):
        body = struct.pack(">hhih", self.key, self.version, 0, 0) + bytes(self.flexible)
        body += self.request.encode(values)
        return struct.pack(">i", len(body)) + body

    def fields(self, frame):
        return list(self.response.fields(io.BytesIO(frame[4 + self.flexible :])))

    def numbers(self, frame):
        return [field for field in self.fields(frame) if field[1] in WIDTHS]


_LINES = outline("".join(path.read_text() for path in (ROOT / "Protocols/kafka").glob("*.messages")))
APIS = {
    words[2]: API(words, *_LINES[index + 1 : index + 3])
    for index, (words, _) in enumerate(_LINES)
    if words[0] == "api"
}
