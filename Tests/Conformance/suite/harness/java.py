"""Compiles and runs the programs in `java/` against Apache Kafka's Java client."""

import sys
from pathlib import Path

from .system import SUITE, run

JARS = Path(sys.prefix) / "java"
# These programs are short-lived and share their cores with the servers.
JVM_FLAGS = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-Xmx512m"]


class Java:
    def __init__(self, classes):
        assert JARS.is_dir(), f"{JARS} is missing: run `make setup`"
        self._classes = Path(classes)
        self._classpath = f"{JARS}/*:{classes}"

    def command(self, program, *arguments):
        """The command line for `java/<program>.java`, which is compiled on first use."""
        if not (self._classes / f"{program}.class").exists():
            run(
                "javac", *(f"-J{flag}" for flag in JVM_FLAGS), "-encoding", "UTF-8", "-cp", self._classpath,
                "-sourcepath", SUITE / "java", "-d", self._classes, SUITE / "java" / f"{program}.java",
            )  # fmt: skip
        logging = "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"
        return ["java", *JVM_FLAGS, "-ea", logging, "-cp", self._classpath, program, *arguments]

    def run(self, program, *arguments, timeout=240, **options):
        return run(*self.command(program, *arguments), timeout=timeout, **options)
