"""The tables that are compiled into the binary under test."""

import functools
import json

from .cluster import MARTLET
from .system import run


@functools.cache
def tables():
    """`ProductTables`, by name."""
    return json.loads(run(MARTLET, "--dump-tables").stdout)
