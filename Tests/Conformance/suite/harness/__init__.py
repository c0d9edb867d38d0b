"""Real Martlet nodes on loopback and the clients that the conformance suite drives them with."""

from ports import free_address, free_port

from .certificates import Authority, Identity
from .cluster import MARTLET, PASSWORD, USER, Cluster, Node
from .etcd import EtcdClient, etcd_program, rpc
from .kafka import RawKafka, consume, create_topic, produce
from .system import ROOT, SUITE, Process, find_paths, run, wait_until

__all__ = [
    "MARTLET", "PASSWORD", "ROOT", "SUITE", "USER", "Authority", "Cluster", "EtcdClient", "Identity", "Node",
    "Process", "RawKafka", "consume", "create_topic", "etcd_program", "find_paths", "free_address",
    "free_port", "produce", "rpc", "run", "wait_until",
]  # fmt: skip
