"""Kubernetes without a container engine: a real control plane, and Pods that are local processes."""

from .cluster import KubeCluster, program
from .images import BROKEN_IMAGE, CHART, MARTLET_IMAGE, NEXT_IMAGE, SET_IMAGE, Image
from .release import Release

__all__ = [
    "BROKEN_IMAGE",
    "CHART",
    "MARTLET_IMAGE",
    "NEXT_IMAGE",
    "SET_IMAGE",
    "Image",
    "KubeCluster",
    "Release",
    "program",
]
