"""Every method of etcd by its name, asked as one user or another, with answers that can be compared."""

import time

import etcd3.etcdrpc.rpc_pb2 as rpc_pb2
import grpc
from google.protobuf import descriptor_pb2

import recipes_wire
from messages import HEADER, classes
from raw import without_ids

THROTTLED = ("RESOURCE_EXHAUSTED", "etcdserver: too many requests")

# Newer than etcd3's copies of the protocol.
NEWER = classes("newer.proto", "newer", {
    "UserAddOptions": [("no_password", "bool")],
    "UserAddRequest": [("name", "string"), ("password", "string"),
                       ("options", ".newer.UserAddOptions"), ("hashedPassword", "string")],
    "RoleRevokePermissionRequest": [
        ("role", "string"), ("key", "bytes"), ("range_end", "bytes")],
    "AuthStatusRequest": [],
    "AuthStatusResponse": [("header", HEADER), ("enabled", "bool"), ("authRevision", "uint64")],
    "MemberPromoteRequest": [("ID", "uint64")],
    "MemberPromoteResponse": [("header", HEADER)],
    "DowngradeRequest": [("action", "int64"), ("version", "string")],
    "DowngradeResponse": [("header", HEADER), ("version", "string")],
})


class Method:
    def __init__(self, path, request, response, streams=(False, False)):
        self.path = path
        self.request = request
        self.response = response
        self.takes_stream, self.gives_stream = streams


def methods():
    for service in rpc_pb2.DESCRIPTOR.services_by_name.values():
        for method in service.methods:
            described = descriptor_pb2.MethodDescriptorProto()
            method.CopyToProto(described)
            yield method.name, Method(
                f"/{service.full_name}/{method.name}",
                method.input_type._concrete_class, method.output_type._concrete_class,
                (described.client_streaming, described.server_streaming))
    for service, names, messages in (
        ("v3lockpb.Lock", ("Lock", "Unlock"), recipes_wire.lock),
        ("v3electionpb.Election", ("Campaign", "Proclaim", "Leader", "Resign"),
         recipes_wire.election),
    ):
        for name in names:
            yield name, Method(
                f"/{service}/{name}", messages[f"{name}Request"], messages[f"{name}Response"])


METHODS = dict(methods())
for name in ("UserAdd", "RoleRevokePermission"):
    METHODS[name].request = NEWER[f"{name}Request"]
for service, name in (("Auth", "AuthStatus"), ("Cluster", "MemberPromote"),
                      ("Maintenance", "Downgrade")):
    METHODS[name] = Method(
        f"/etcdserverpb.{service}/{name}", NEWER[f"{name}Request"], NEWER[f"{name}Response"])


def made(name, /, **fields):
    """The request of a method."""
    return METHODS[name].request(**fields)


class Node:
    """Asks one node, with the token that somebody got when he last logged in, here or elsewhere."""

    def __init__(self, endpoint, tokens):
        self.channel = grpc.insecure_channel(
            endpoint, options=[("grpc.max_receive_message_length", 64 << 20)])
        self.tokens = tokens

    def ask(self, who, name, request=None, /, **fields):
        """A message without ids, or (code, text) of a refusal; of a stream the first message."""
        metadata = [] if who is None else [("token", self.tokens[who])]
        return self.send(metadata, name, request or made(name, **fields))

    def send(self, metadata, name, request):
        method = METHODS[name]
        kind = ("unary" if not method.takes_stream else "stream") + "_" + (
            "unary" if not method.gives_stream else "stream")
        call = getattr(self.channel, kind)(
            method.path, request_serializer=lambda message: message.SerializeToString(),
            response_deserializer=method.response.FromString)
        try:
            answer = call(iter([request]) if method.takes_stream else request,
                          timeout=30, metadata=metadata)
            if method.gives_stream:
                stream, answer = answer, next(answer)
                stream.cancel()
        except grpc.RpcError as error:
            return error.code().name, error.details()
        if name == "RoleGet" and request.role == "root":
            del answer.perm[:]  # 3.5.1 differs from 3.6, with which test_etcd_answers.py compares it.
        return without_ids(answer)

    def log_in(self, name, password):
        """What the server said; the token is kept, and is not part of it."""
        answer = self.ask(None, "Authenticate", name=name, password=password)
        if answer == THROTTLED:
            # Martlet counts failed logins per second.
            time.sleep(1.1)
            answer = self.ask(None, "Authenticate", name=name, password=password)
        if not isinstance(answer, tuple):
            self.tokens[name] = answer.token
            answer.token = "TOKEN" if answer.token else ""
        return answer

    def close(self):
        self.channel.close()
