"""The process behind `harness.xds.GRPCPeer`: gRPC reads its bootstrap file only once per process."""

import functools
import json
import sys
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import grpc
import grpc.experimental


@functools.cache
def channel(service):
    credentials = grpc.xds_channel_credentials(grpc.experimental.insecure_channel_credentials())
    return grpc.secure_channel(f"xds:///{service}", credentials)


def call(service, path, headers):
    try:
        return (
            channel(service)
            .unary_unary(path)(b"", metadata=list((headers or {}).items()), timeout=100)
            .decode()
        )
    except grpc.RpcError as error:
        print(error.details(), file=sys.stderr)
        return error.code().name


def serve(name, port):
    server = grpc.server(ThreadPoolExecutor(2), xds=True)
    handlers = {"Name": grpc.unary_unary_rpc_method_handler(lambda *_: name.encode())}
    server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler("test.Backend", handlers)])
    server.add_secure_port(
        f"127.0.0.1:{port}", grpc.xds_server_credentials(grpc.insecure_server_credentials())
    )
    server.start()
    return server


def main():
    servers = []
    for command in map(json.loads, sys.stdin):
        if "serve" in command:
            servers.append(serve(command["serve"], command["port"]))
        calls = range(command.get("count", 0))
        outcomes = Counter(call(command["service"], command["path"], command["headers"]) for _ in calls)
        print(json.dumps(outcomes), flush=True)


if __name__ == "__main__":
    main()
