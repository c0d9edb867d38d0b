"""Reading /metrics directly, and through a real Prometheus."""

import http.client
import json
import re
import shutil
import urllib.parse
from contextlib import closing

from ports import free_port

from .system import ROOT, Process, wait_until

FILES = "/etc/prometheus/martlet"
MONITORING = ROOT / "Deploy" / "monitoring"
LABEL = re.compile(r'(\w+)="((?:[^"\\]|\\.)*)"')


class Samples:
    """The samples of one or more pages."""

    def __init__(self, *pages):
        self.samples = []
        for line in (line for page in pages for line in page.split("\n") if line and line[0] != "#"):
            series, value = line.rsplit(" ", 1)
            name, _, labels = series.partition("{")
            self.samples.append((name, dict(LABEL.findall(labels)), float(value)))

    def select(self, name, **labels):
        return [
            (own, value)
            for each, own, value in self.samples
            if each == name and labels.items() <= own.items()
        ]

    def values(self, name, **labels):
        return [value for _, value in self.select(name, **labels)]

    def sum(self, name, **labels):
        return sum(self.values(name, **labels))


def scrape(account, node):
    """The page on a node's etcd port, read with the account's certificate."""
    address = account.address("etcd", node)
    with closing(http.client.HTTPSConnection(address, timeout=60, context=account.ssl_context())) as client:
        client.request("GET", "/metrics")
        response = client.getresponse()
        page = response.read().decode()
    assert response.status == 200, page
    return page


class PrometheusServer(Process):
    """Runs the configuration in a folder's prometheus.yml."""

    def __init__(self, folder):
        self.address = f"127.0.0.1:{free_port()}"
        flags = [f"--config.file={folder}/prometheus.yml", f"--storage.tsdb.path={folder}/data"]
        super().__init__(["prometheus", *flags, f"--web.listen-address={self.address}"], folder / "log")

    def get(self, path, **parameters):
        """The `data` of a response of the HTTP API, once Prometheus has started."""

        def ask():
            assert self.poll() is None, self.log
            with closing(http.client.HTTPConnection(self.address, timeout=60)) as client:
                client.request("GET", f"/api/v1/{path}?{urllib.parse.urlencode(parameters)}")
                response = client.getresponse()
                return response.status != 503 and json.load(response)

        answer = wait_until(ask, "Prometheus to start", ignore=OSError)
        assert answer["status"] == "success", (parameters, answer)
        return answer["data"]

    def query(self, expression):
        """The values of an instant query, without those that are not a number."""
        values = [series["value"][1] for series in self.get("query", query=expression)["result"]]
        return [float(value) for value in values if value != "NaN"]


class Prometheus(PrometheusServer):
    """Runs the shipped configuration and rules against the account's cluster, at a short interval."""

    def __init__(self, account):
        folder = shutil.copytree(MONITORING, account.folder / "prometheus")
        targets = [account.address("etcd", node) for node in account.cluster.nodes]
        config = (folder / "prometheus.yml").read_text()
        if identity := account.client_identity:
            login = {"basic_auth: ": "# ", "# cert_file": "cert_file", "# key_file": "key_file"}
            login |= {f"{FILES}/prometheus.pem": identity.cert, f"{FILES}/prometheus.key": identity.key}
        else:
            (folder / "password").write_text(account.password + "\n")
            login = {"username: prometheus": f"username: {account.login}"}
            login[f"{FILES}/prometheus.txt"] = folder / "password"
        for old, new in {
            "15s": "1s",
            f"{FILES}/ca.pem": account.ca.cert,
            **login,
            '["10.0.0.1:2379", "10.0.0.2:2379", "10.0.0.3:2379"]': json.dumps(targets),
        }.items():
            assert old in config
            config = config.replace(old, str(new))
        (folder / "prometheus.yml").write_text(config)
        super().__init__(folder)
