"""Random operations of random users whose rights change meanwhile: both systems answer alike.

What 3.5.1 serves and later releases refuse, as `auth_model` tells, is asked of Martlet alone, and must
be refused.
"""

import signal
from concurrent.futures import ThreadPoolExecutor

import etcd3.etcdrpc as rpc

from auth_model import BOTH, READ, REFUSALS, WRITE, Model
from calls import Node, made
from harness.scenarios import launch
from differential import are_alike, revision_after, without_times
from operations import KEYS, Generator

NAMES = {
    "put": "Put", "range": "Range", "delete": "DeleteRange", "txn": "Txn", "compact": "Compact",
    "grant": "LeaseGrant", "revoke": "LeaseRevoke", "time to live": "LeaseTimeToLive",
    "leases": "LeaseLeases", "keep alive": "LeaseKeepAlive", "hash": "HashKV", "alarms": "Alarm",
}
OPERATIONS = {name: operation for operation, name in NAMES.items()}
USERS, ROLES = ["root", "u1", "u2", "u3", "u4"], ["r1", "r2", "r3", "r4"]
PASSWORDS = ["x", "y"]
DIFFERENCES_SHOWN_MAX = 5


def straighten(message):
    """A range that ends before it begins is permitted or not by the shape of etcd's tree."""
    for field, value in message.ListFields():
        if field.message_type is not None:
            for inner in value if field.label == field.LABEL_REPEATED else [value]:
                straighten(inner)
    if getattr(message, "range_end", b"") not in (b"", b"\0") and message.range_end < message.key:
        message.range_end = b""


class Administrator:
    """Random changes of users and roles, sound ones and others."""

    def __init__(self, chance, model):
        self.chance = chance
        self.model = model

    def next(self):
        pick = self.chance.choice
        user, role, key = pick(USERS[1:]), pick([*ROLES * 4, "root"]), pick(KEYS)
        end = pick([b"", b"", b"\0", *(one for one in KEYS if one > key)])
        name = self.chance.choices(
            ["RoleGrantPermission", "RoleRevokePermission", "UserGrantRole", "UserRevokeRole", "RoleAdd",
             "RoleDelete", "UserAdd", "UserDelete", "UserChangePassword", "look"],
            [30, 8, 25, 8, 10, 2, 8, 1, 3, 15])[0]
        if name == "RoleGrantPermission":
            return name, self.grant(role, key, end, pick([READ, WRITE, BOTH]))
        if name == "RoleRevokePermission":
            key, end = pick([(key, end), *self.model.permissions.get(role, {})])
            return name, made(name, role=role, key=key, range_end=end)
        if name == "look":
            name = pick(["UserList", "RoleList", "AuthStatus", "UserGet", "RoleGet"])
            fields = {"UserGet": {"name": user}, "RoleGet": {"role": role}}.get(name, {})
        else:
            fields = {
                "UserGrantRole": {"user": user, "role": role},
                "UserRevokeRole": {"name": user, "role": role}, "RoleAdd": {"name": role},
                "RoleDelete": {"role": role}, "UserDelete": {"name": user},
            }.get(name, {"name": user, "password": pick(PASSWORDS)})
        return name, made(name, **fields)

    def grant(self, role, key, end, kind):
        """3.5.1 replaces a permission only if it is the first of its key, else it adds another."""
        of_key = [one for one in self.model.permissions.get(role, {}) if one[0] == key]
        if of_key:
            end = of_key[0][1]
        request = made("RoleGrantPermission", name=role)
        request.perm.key, request.perm.range_end, request.perm.permType = key, end, kind
        return request


class Run:
    def __init__(self, checks, title, clusters, seed, is_newer):
        self.checks = checks
        self.title = title
        self.is_newer = is_newer
        self.ours, self.theirs = (
            [Node(endpoint, tokens) for endpoint in cluster.etcd_addresses]
            for cluster, tokens in zip(clusters, ({"garbage": "x"}, {"garbage": "x"})))
        self.generator = Generator(seed)
        self.generator.kinds = [kind for kind in self.generator.kinds
                                if kind[1] not in ("watch the past", "brief lease")]
        self.chance = self.generator.random
        self.model = Model()
        self.administrator = Administrator(self.chance, self.model)
        self.pool = ThreadPoolExecutor(2)
        self.turn = self.differing = 0
        self.counts = {}

    def both(self, call):
        self.turn += 1
        nodes = self.ours[self.turn % len(self.ours)], self.theirs[0]
        return self.pool.map(call, nodes)

    def ask(self, who, name, request):
        """The answers of both, after a read by which each node has applied what came before."""
        def call(node):
            node.ask("root", "Range", key=b"a")
            return without_times(OPERATIONS.get(name), node.ask(who, name, request))

        return self.both(call)

    def log_in(self, user, password):
        ours, theirs = self.both(lambda node: node.log_in(user, password))
        if not isinstance(theirs, tuple):
            self.model.logged_in.add(user)
        self.expect("logs in", user, password, ours == theirs, ours, theirs)

    def expect(self, name, who, request, holds, ours, theirs):
        if not holds:
            self.differing += 1
            if self.differing <= DIFFERENCES_SHOWN_MAX:
                self.checks.check(f"{self.title}: {who}: {name}", False,
                                  f"{request}\nours:\n{ours}\nwanted:\n{theirs}"[:5000])

    def begin(self):
        for name, request in (
            ("UserAdd", made("UserAdd", name="root", password="x")),
            ("UserGrantRole", made("UserGrantRole", user="root", role="root")),
            ("AuthEnable", made("AuthEnable")),
        ):
            for answer in self.both(lambda node: node.ask(None, name, request)):
                if isinstance(answer, tuple):
                    raise RuntimeError(f"{name}: {answer}")
            self.model.note(name, request)
        self.log_in("root", "x")

    def step(self):
        kind = self.chance.random()
        if kind < 0.05:
            user = self.chance.choice(USERS[1:])
            password = self.model.passwords.get(user, "x")
            return self.log_in(user, password if self.chance.random() < 0.9 else "z")
        if kind < 0.3:
            who = "root" if self.chance.random() < 0.9 else self.somebody()
            return self.change(who, *self.administrator.next())
        who = self.somebody()
        name, request = self.generator.next()
        if who != "root":
            straighten(request)
        self.operate(who, NAMES[name], request)

    def somebody(self):
        known = [user for user in USERS if user in self.theirs[0].tokens]
        return self.chance.choice([*known, *known, *known, None, "garbage"])

    def is_refused(self, who, name, request):
        """Whether he has to log in first: Martlet tells him nothing else, etcd also what is wrong."""
        refusal = self.model.stranger(who, name)
        if refusal is None or not self.is_newer:
            return False
        ours = self.ours[self.turn % len(self.ours)].ask(who, name, request)
        self.expect(name, who, request, ours == refusal, ours, refusal)
        self.count("strangers", refusal)
        return True

    def change(self, who, name, request):
        if self.is_refused(who, name, request):
            return
        ours, theirs = self.ask(who, name, request)
        self.expect(name, who, request, ours == theirs, ours, theirs)
        if not isinstance(theirs, tuple):
            self.model.note(name, request)
        self.count(name, theirs)

    def operate(self, who, name, request):
        if self.is_refused(who, name, request):
            return
        is_known = self.model.stranger(who, name) is None
        later, then = self.model.verdicts(who, name, request, self.keys_of) if is_known else (None,) * 2
        if later != then:
            if self.is_newer:
                ours = self.ours[self.turn % len(self.ours)].ask(who, name, request)
                self.expect(name, who, request, isinstance(ours, tuple), ours, later)
            return self.count("since 3.5.1", later)
        ours, theirs = self.ask(who, name, request)
        self.expect(name, who, request, are_alike(request, ours, theirs), ours, theirs)
        # The form of a request is looked at first, whoever sends it.
        is_malformed = isinstance(theirs, tuple) and theirs[0] == "INVALID_ARGUMENT"
        holds = is_malformed or (theirs == then if then else theirs not in REFUSALS)
        if is_known:
            self.expect(name, who, request, holds, theirs, f"as the model says: {then}")
        self.count(name, theirs)
        self.generator.revision = revision_after(theirs, self.generator.revision)
        if name == "Compact" and not isinstance(theirs, tuple):
            self.generator.compacted = request.revision

    def keys_of(self, lease):
        if lease is None:
            leases = self.theirs[0].ask("root", "LeaseLeases").leases
            return [key for one in leases for key in self.keys_of(one.ID)]
        found = self.theirs[0].ask("root", "LeaseTimeToLive", ID=lease, keys=True)
        return list(found.keys)

    def count(self, name, answer):
        outcome = answer[0] if isinstance(answer, tuple) else "ok"
        self.counts[name, outcome] = self.counts.get((name, outcome), 0) + 1

    def finish(self, count):
        self.checks.check(f"{self.title}: {count} operations answered alike", self.differing == 0,
                          f"{self.differing} differ")
        self.contents()

    def contents(self):
        """Users, roles and keys, as each node has them."""
        for name, requests in {
            "UserList": [{}], "RoleList": [{}], "UserGet": [{"name": user} for user in USERS],
            "RoleGet": [{"role": role} for role in ROLES], "HashKV": [{}], "AuthStatus": [{}],
            "Range": [{"key": b"\0", "range_end": b"\0"}],
        }.items():
            for fields in requests:
                for _ in self.ours:
                    ours, theirs = self.ask("root", name, made(name, **fields))
                    self.checks.equal(f"{self.title}: at the end {name} {fields}", ours, theirs)

    def close(self):
        self.pool.shutdown()
        for node in [*self.ours, *self.theirs]:
            node.close()


def compare(checks, system, seed, count):
    # Real etcd's members diverge when a user writes and reads in one transaction and may not read:
    # only the one whom he asked looks at the read, and refuses.
    for nodes in (1, 3) if system != "etcd" else (1,):
        title = f"auth by chance, {nodes} node" + ("s" if nodes > 1 else "")
        with launch(system, nodes) as ours, launch("etcd") as theirs:
            run = Run(checks, title, (ours, theirs), seed + nodes, system != "etcd")
            try:
                run.begin()
                for _ in range(count):
                    run.step()
                run.finish(count)
                refused = sum(number for (_, outcome), number in run.counts.items()
                              if outcome == "PERMISSION_DENIED")
                checks.check(f"{title}: some were refused, and some were not",
                             0.05 < refused / count < 0.7, run.counts)
                for node in ours.nodes:
                    node.stop(signal.SIGKILL)
                ours.boot()
                run.title += ", killed and restarted"
                run.log_in("root", "x")
                run.contents()
            finally:
                run.close()
