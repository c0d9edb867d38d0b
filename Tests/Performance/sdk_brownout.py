"""Counts the requests that CoordinationClient sends per call while a whole cluster fails for 30 s.

Each scenario has its own client, which makes calls at a constant rate with default settings, and its own
HTTP/2 proxy with three endpoints in front of one real node. The proxy counts every request, and rejects or
stalls it during the brownout. All scenarios run at once. `make bench WHAT=sdk` runs it.
"""

import argparse
import asyncio
import json
import random
import sys
import tempfile
import time
from contextlib import AsyncExitStack, suppress
from dataclasses import dataclass
from typing import Any

import hpack
from hyperframe.frame import DataFrame, Frame, HeadersFrame, WindowUpdateFrame

from harness import Cluster

HEALTHY_SECONDS = 10
BROWNOUT_SECONDS = 30
RECOVERY_SECONDS = 5
ENDPOINTS = 3
TARGET = 1.2
PREFACE_BYTES = 24
FRAME_HEADER_BYTES = 9


@dataclass(frozen=True)
class Scenario:
    operation: str
    fault: str
    rate: int
    has_budget: bool = True


SCENARIOS = [
    Scenario("get", "reject", 50),
    Scenario("put", "reject", 50),
    Scenario("get", "reject half", 50),
    Scenario("get", "stall", 50),
    Scenario("put", "stall", 50),
    Scenario("put", "no leader", 50),
    Scenario("get", "reject", 12),
    Scenario("get", "reject", 12, has_budget=False),
]


async def read_frame(reader: asyncio.StreamReader) -> tuple[Frame, bytes]:
    header = await reader.readexactly(FRAME_HEADER_BYTES)
    frame, length = Frame.parse_frame_header(memoryview(header))
    body = await reader.readexactly(length)
    frame.parse_body(memoryview(body))
    return frame, header + body


def rejection(stream: int, status: int, message: str) -> bytes:
    """A gRPC error whose headers leave the compression table of the node's responses unchanged."""
    headers = {
        ":status": "200",
        "content-type": "application/grpc",
        "grpc-status": str(status),
        "grpc-message": message,
    }
    block = hpack.Encoder().encode([hpack.NeverIndexedHeaderTuple(*pair) for pair in headers.items()])
    return HeadersFrame(stream, block, flags=["END_HEADERS", "END_STREAM"]).serialize()


class FaultProxy:
    """Forwards requests, except during the brownout, and records when each arrived.

    It works on frames because a grpcio server costs enough CPU to fall behind, which hides requests.
    """

    def __init__(self, node: str, fault: str) -> None:
        self.arrivals: list[float] = []
        self._node = node.rsplit(":", 1)
        self._fault = fault
        self._random = random.Random(1)

    def in_brownout(self, moment: float) -> bool:
        """The brownout is timed from the first request, which excludes the client's start-up."""
        return 0 <= moment - self.arrivals[0] - HEALTHY_SECONDS < BROWNOUT_SECONDS

    async def serve(self, requests: asyncio.StreamReader, client: asyncio.StreamWriter) -> None:
        responses, node = await asyncio.open_connection(*self._node)
        relay = asyncio.create_task(self._relay_responses(responses, client))
        with suppress(asyncio.IncompleteReadError, ConnectionError):
            node.write(await requests.readexactly(PREFACE_BYTES))
            await self._relay_requests(requests, client, node)
        relay.cancel()
        node.close()
        client.close()

    async def _relay_responses(self, responses: asyncio.StreamReader, client: asyncio.StreamWriter) -> None:
        with suppress(asyncio.IncompleteReadError, ConnectionError):
            while not client.is_closing():
                client.write((await read_frame(responses))[1])
        client.close()

    async def _relay_requests(
        self, requests: asyncio.StreamReader, client: asyncio.StreamWriter, node: asyncio.StreamWriter
    ) -> None:
        decoder, encoder, withheld = hpack.Decoder(), hpack.Encoder(), set()
        while not client.is_closing():
            frame, raw = await read_frame(requests)
            if isinstance(frame, HeadersFrame):
                self.arrivals.append(time.time())
                # The node misses some header blocks, so it needs a compression table of its own.
                headers = decoder.decode(frame.data, raw=True)
                if self._inject_fault(frame.stream_id, client):
                    withheld.add(frame.stream_id)
                else:
                    frame.data = encoder.encode(headers, huffman=False)
                    node.write(frame.serialize())
            elif frame.stream_id not in withheld:
                node.write(raw)
            elif isinstance(frame, DataFrame) and frame.flow_controlled_length:
                client.write(WindowUpdateFrame(0, frame.flow_controlled_length).serialize())

    def _inject_fault(self, stream: int, client: asyncio.StreamWriter) -> bool:
        """Return whether the request that has just arrived is rejected or stalled."""
        if not self.in_brownout(self.arrivals[-1]):
            return False
        if self._fault == "reject half" and self._random.random() < 0.5:
            return False
        if self._fault == "no leader":
            client.write(rejection(stream, 14, "etcdserver: no leader"))
        elif self._fault != "stall":
            client.write(rejection(stream, 2, "etcdserver: too many requests"))
        return True


async def make_calls(program: str, scenario: Scenario, endpoints: list[str]) -> list[dict[str, Any]]:
    seconds = HEALTHY_SECONDS + BROWNOUT_SECONDS + RECOVERY_SECONDS
    words = ["brownout", "--operation", scenario.operation, "--rate", str(scenario.rate)]
    words += ["--seconds", str(seconds), *([] if scenario.has_budget else ["--no-budget"]), *endpoints]
    client = await asyncio.create_subprocess_exec(program, *words, stdout=asyncio.subprocess.PIPE)
    try:
        output, _ = await asyncio.wait_for(client.communicate(), seconds + 30)
    finally:
        if client.returncode is None:
            client.kill()
    if client.returncode != 0:
        raise RuntimeError(f"{program} exited with status {client.returncode}")
    return [json.loads(line) for line in output.splitlines()]


async def measure(program: str, scenario: Scenario, node: str) -> tuple[str, list[str]]:
    """Return the scenario's table row and its problems."""
    proxy = FaultProxy(node, scenario.fault)
    async with AsyncExitStack() as stack:
        endpoints = []
        for _ in range(ENDPOINTS):
            server = await stack.enter_async_context(await asyncio.start_server(proxy.serve, "127.0.0.1", 0))
            endpoints.append(f"127.0.0.1:{server.sockets[0].getsockname()[1]}")
        calls = await make_calls(program, scenario, endpoints)

    starts = [call["start"] for call in calls if proxy.in_brownout(call["start"])]
    requests = sum(map(proxy.in_brownout, proxy.arrivals))
    factor = requests / len(starts)
    name = f"{scenario.operation}, {scenario.rate}/s{'' if scenario.has_budget else ', no budget'}"
    row = f"| {name} | {scenario.fault} | {len(starts):,} | {requests:,} | {factor:.2f} |"

    # A client that had stopped sending would meet the target, so the calls outside the fault must work.
    first, last = min(starts), max(starts)
    healthy = [call for call in calls if not first - 1 <= call["start"] <= last]
    problems = sorted({f"a call outside the brownout failed: {c['error']}" for c in healthy if "error" in c})
    if factor > TARGET and scenario.has_budget:
        problems.append(f"more than {TARGET} requests per call")
    return row, [f"{name}, {scenario.fault}: {problem}" for problem in problems]


async def measure_all(program: str, node: str) -> list[tuple[str, list[str]]]:
    return await asyncio.gather(*(measure(program, scenario, node) for scenario in SCENARIOS))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", help="the SDKBenchmark executable; a debug build gives the same counts")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder, Cluster(folder, 1) as cluster:
        results = asyncio.run(measure_all(arguments.program, cluster.start().nodes[0].etcd))
    print("| calls | fault | calls made | requests | requests per call |")
    print("|---|---|---|---|---|")
    for row, _ in results:
        print(row)
    sys.exit("\n".join(problem for _, problems in results for problem in problems) or 0)


if __name__ == "__main__":
    main()
