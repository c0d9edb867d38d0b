"""etcd's Auth service call by call: every mistake, who may do what, rights on keys, and tokens.

Both systems are asked the same and have to answer alike. Where later releases of etcd refuse what
3.5.1 serves, or the other way round, Martlet does as they do: that is asked of it alone, with the
reason in the check's name.
"""

import time

import etcd3.etcdrpc as rpc
from etcd3.etcdrpc.auth_pb2 import Permission

from auth_model import BOTH, DENIED, NAMELESS, READ, REFUSALS, UNKNOWN, WRITE
from calls import NEWER, Node, made
from harness.scenarios import launch

TRIES = 100


class Systems:
    """The tested system and real etcd, which are asked the same; nodes take turns."""

    def __init__(self, checks, title, ours, theirs, is_newer):
        self.checks = checks
        self.title = title
        self.is_newer = is_newer
        self.ours, self.theirs = [], []
        for nodes, cluster in ((self.ours, ours), (self.theirs, theirs)):
            tokens = {"garbage": "garbage"}
            nodes += [Node(endpoint, tokens) for endpoint in cluster.etcd_addresses]
        self.turn = 0
        self.root = None  # who may do everything: anybody, until auth is on

    def next(self):
        """The next node, as soon as it knows what the one before has done."""
        self.turn += 1
        node = self.ours[self.turn % len(self.ours)]
        for _ in range(TRIES if self.root != "nobody" else 0):
            if is_served(node.ask(self.root, "Range", key=b"\0")):
                break
            time.sleep(0.05)
        return node

    def name(self, who, name, request):
        shown = " ".join(str(request).split())[:90]
        return f"{self.title}: {who or 'nobody'}: {name}({shown})"

    def ask(self, who, name, request=None, /, **fields):
        """Both answer alike; theirs."""
        request = request or made(name, **fields)
        ours, theirs = (one.ask(who, name, request) for one in (self.next(), self.theirs[0]))
        self.checks.equal(self.name(who, name, request), ours, theirs)
        return theirs

    def later(self, reason, expected, who, name, request=None, /, **fields):
        """What is not as in 3.5.1: an answer, or a predicate of it."""
        if not self.is_newer:
            return
        request = request or made(name, **fields)
        answer = self.next().ask(who, name, request)
        holds = expected(answer) if callable(expected) else answer == expected
        self.checks.check(f"{self.name(who, name, request)} – {reason}", holds,
                          f"ours:   {answer!r}\nwanted: {expected}")

    def log_in(self, name, password, expected=None):
        """Alike, unless something else is expected of ours."""
        ours, theirs = (one.log_in(name, password) for one in (self.next(), self.theirs[0]))
        wanted = expected if expected and self.is_newer else theirs
        self.checks.equal(f"{self.title}: {name} logs in by {password!r}", ours, wanted)

    def close(self):
        for node in [*self.ours, *self.theirs]:
            node.close()


def is_served(answer):
    return answer not in REFUSALS


def permission(role, key=None, end=b"", kind=READ):
    """The request of a grant; without a key it grants nothing."""
    given = None if key is None else Permission(key=key, range_end=end, permType=kind)
    return made("RoleGrantPermission", name=role, perm=given)


def user(name, password="", **options):
    given = NEWER["UserAddOptions"](**options) if options else None
    return made("UserAdd", name=name, password=password, options=given)


# From an empty store to an empty store.
MANAGEMENT = [
    ("UserAdd", user("")), ("UserAdd", user("", "p")), ("UserAdd", user("a", "p")),
    ("UserAdd", user("a", "q")), ("UserAdd", user("a")), ("UserAdd", user("no password")),
    ("UserAdd", user("ä\n", "p")), ("UserAdd", user("cn", no_password=True)),
    ("UserAdd", user("cn", "p", no_password=True)), ("UserAdd", user("dn", "p", no_password=True)),
    ("UserGet", made("UserGet", name="a")), ("UserGet", made("UserGet", name="x")),
    ("UserGet", made("UserGet")), ("UserList", made("UserList")),
    ("UserChangePassword", made("UserChangePassword", name="a", password="q")),
    ("UserChangePassword", made("UserChangePassword", name="a")),
    ("UserChangePassword", made("UserChangePassword", name="x", password="q")),
    ("UserChangePassword", made("UserChangePassword", password="q")),
    ("UserChangePassword", made("UserChangePassword", name="cn", password="q")),
    *(("RoleAdd", made("RoleAdd", name=name)) for name in ("", "r", "r", "s", "b", "root", "root")),
    *(("RoleGet", made("RoleGet", role=name)) for name in ("", "r", "x", "root")),
    ("RoleList", made("RoleList")),
    *(("RoleGrantPermission", one) for one in (
        permission("r"), permission("x"), permission("x", b"k"), permission("r", b"k"),
        permission("r", b"k"), permission("r", b"k", kind=WRITE), permission("r", b"k", kind=BOTH),
        permission("r", b"k", b"m", WRITE), permission("r", b"k", b"\0"), permission("r", b"b", b"c"),
        permission("r", b"\0", b"\0"), permission("r", b"\0", kind=BOTH), permission("root", b"k"))),
    ("RoleGet", made("RoleGet", role="r")), ("RoleGet", made("RoleGet", role="root")),
    *(("RoleRevokePermission", made("RoleRevokePermission", role=role, key=key, range_end=end))
      for role, key, end in (("r", b"k", b""), ("r", b"k", b""), ("r", b"k", b"l"), ("r", b"k", b"m"),
                             ("r", b"", b""), ("x", b"k", b""), ("", b"k", b""), ("root", b"k", b""),
                             ("r", b"\0", b"\0"))),
    ("RoleGet", made("RoleGet", role="r")),
    *(("UserGrantRole", made("UserGrantRole", user=name, role=role)) for name, role in (
        ("a", "s"), ("a", "r"), ("a", "r"), ("a", "x"), ("x", "r"), ("x", "x"), ("", ""), ("a", ""),
        ("a", "b"), ("a", "root"), ("x", "root"))),
    ("UserGet", made("UserGet", name="a")),
    *(("UserRevokeRole", made("UserRevokeRole", name=name, role=role)) for name, role in (
        ("a", "r"), ("a", "r"), ("a", "x"), ("x", "r"), ("x", "x"), ("a", "root"), ("x", "root"))),
    *(("RoleDelete", made("RoleDelete", role=name)) for name in ("b", "b", "", "x", "r", "s")),
    ("UserGet", made("UserGet", name="a")), ("RoleList", made("RoleList")),
    *(("UserDelete", made("UserDelete", name=name)) for name in (
        "a", "a", "", "no password", "ä\n", "cn", "dn")),
    ("UserList", made("UserList")), ("RoleRevokePermission", made("RoleRevokePermission", role="r")),
]


def management(systems):
    """Users and roles, and after each change the revision of all of them."""
    for name, request in MANAGEMENT:
        systems.ask(systems.root, name, request)
        systems.ask(systems.root, "AuthStatus")
    systems.ask(systems.root, "RoleAdd", name="r")
    for key, end in ((b"", b""), (b"", b"\0"), (b"b", b"a"), (b"b", b"b"), (b"b\0", b"b")):
        systems.later("3.5.8 grants no empty ranges",
                      ("INVALID_ARGUMENT", "etcdserver: invalid auth management"),
                      systems.root, "RoleGrantPermission", permission("r", key, end))
    systems.ask(systems.root, "RoleGet", role="r")
    systems.ask(systems.root, "RoleDelete", role="r")
    # Gone only while auth is off, when it is anybody's who asks.
    systems.ask(systems.root, "RoleDelete", role="root")


def enabling(systems):
    """Not before there is a user `root` with a role `root`."""
    steps = (
        ("AuthStatus", None), ("AuthDisable", None), ("AuthEnable", None),
        ("Authenticate", made("Authenticate", name="x", password="x")), ("Authenticate", None),
        ("UserGrantRole", made("UserGrantRole", user="root", role="root")),
        ("UserAdd", user("root", "secret")), ("AuthEnable", None),
        ("UserGrantRole", made("UserGrantRole", user="root", role="root")),
        ("UserAdd", user("guest", "g")), ("UserAdd", user("cn", no_password=True)),
        ("UserAdd", user("blank")), ("AuthEnable", None),
    )
    for name, request in steps:
        systems.ask(None, name, request)
    systems.root = "nobody"  # has logged in yet
    for name, password in (("root", "x"), ("root", ""), ("x", "x"), ("", ""), ("blank", ""),
                           ("blank", "x"), ("guest", "g"), ("root", "secret")):
        systems.log_in(name, password)
    systems.root = "root"
    for password in ("", "x"):
        # etcd tells everybody that he has none.
        systems.log_in("cn", password, expected=NO_LOGIN)
    systems.ask("root", "AuthStatus")
    systems.ask("root", "AuthEnable")
    systems.ask("root", "AuthStatus")
    for name, request in (
        ("UserDelete", made("UserDelete", name="root")), ("RoleDelete", made("RoleDelete", role="root")),
        ("UserRevokeRole", made("UserRevokeRole", name="root", role="root")),
        ("UserRevokeRole", made("UserRevokeRole", name="guest", role="root")),
    ):
        systems.ask("root", name, request)


# By method, with a request that changes nothing; the first for root alone.
FOR_ROOT = [
    *((name, None) for name in ("AuthEnable", "AuthStatus", "UserList", "RoleList")),
    ("UserAdd", user("")), ("UserAdd", user("root")),
    ("UserDelete", made("UserDelete", name="x")), ("UserDelete", made("UserDelete", name="root")),
    ("UserChangePassword", made("UserChangePassword", name="x")),
    ("UserGrantRole", made("UserGrantRole", user="x", role="x")),
    ("UserRevokeRole", made("UserRevokeRole", name="x", role="x")),
    ("UserRevokeRole", made("UserRevokeRole", name="root", role="root")),
    ("RoleAdd", None),
    ("RoleDelete", made("RoleDelete", role="x")), ("RoleDelete", made("RoleDelete", role="root")),
    ("RoleGrantPermission", permission("x")), ("RoleGrantPermission", permission("x", b"k")),
    ("RoleRevokePermission", made("RoleRevokePermission", role="x")),
    ("MemberRemove", made("MemberRemove", ID=7)), ("MemberAdd", made("MemberAdd", peerURLs=["x"])),
    ("MemberUpdate", made("MemberUpdate", ID=7, peerURLs=["http://127.0.0.1:7"])),
]
BY_RIGHT = [
    *(("UserGet", made("UserGet", name=name)) for name in ("x", "root", "guest")),
    *(("RoleGet", made("RoleGet", role=role)) for role in ("x", "root", "readers")),
    *(("Range", made("Range", key=key, revision=at)) for key, at in ((b"x", 0), (b"", 0), (b"x", 99))),
    ("Range", made("Range", key=b"x", serializable=True)),
    ("Put", made("Put")), ("Put", made("Put", key=b"x", lease=99)),
    ("Put", made("Put", key=b"x", ignore_value=True)),
    ("Put", made("Put", key=b"x", ignore_value=True, value=b"v")),
    ("DeleteRange", None), ("DeleteRange", made("DeleteRange", key=b"x")),
    ("Lock", made("Lock", name=b"l", lease=99)), ("Unlock", made("Unlock", key=b"l/1")),
    ("Campaign", made("Campaign", name=b"e", lease=99)), ("Leader", made("Leader", name=b"e")),
]

NO_LOGIN = ("INVALID_ARGUMENT", "etcdserver: authentication failed, invalid user ID or password")
RECIPES = ("Lock", "Unlock", "Campaign", "Leader")

# The same by releases that were mended after CVE-2026-33413: first what any user may.
LATER_FOR_USERS = [
    ("LeaseGrant", made("LeaseGrant", TTL=600, ID=71)), ("LeaseRevoke", made("LeaseRevoke", ID=99)),
    ("LeaseTimeToLive", made("LeaseTimeToLive", ID=99)), ("LeaseLeases", None), ("Status", None),
    ("Alarm", None), ("LeaseKeepAlive", made("LeaseKeepAlive", ID=99)),
]
LATER_FOR_ROOT = [
    ("Compact", made("Compact", revision=99)), ("Alarm", made("Alarm", action=2, alarm=1)),
    ("Defragment", None), ("Hash", None), ("HashKV", None), ("Snapshot", None), ("MoveLeader", None),
    ("Downgrade", None), ("MemberPromote", made("MemberPromote", ID=7)),
]


def access(systems):
    systems.ask("root", "RoleAdd", name="readers")
    systems.ask("root", "UserGrantRole", user="guest", role="readers")
    for calls in (FOR_ROOT, BY_RIGHT):
        for name, request in calls:
            for who in (None, "garbage", "guest", "root"):
                refusal = {None: NAMELESS, "garbage": UNKNOWN}.get(who)
                if who == "guest" and calls is FOR_ROOT:
                    refusal = DENIED
                if refusal is None or not systems.is_newer:
                    systems.ask(who, name, request)
                    continue
                if name in RECIPES:
                    refusal = ("UNKNOWN", refusal[1])
                systems.later("who may not learns nothing else", refusal, who, name, request)
    for who in (None, "garbage", "guest"):
        systems.ask(who, "Authenticate", name="x", password="x")
        systems.later("a node that joins must know", is_served, who, "MemberList")
    for allowed, calls in (({"guest", "root"}, LATER_FOR_USERS), ({"root"}, LATER_FOR_ROOT)):
        for name, request in calls:
            for who, refusal in ((None, NAMELESS), ("garbage", UNKNOWN), ("guest", DENIED),
                                 ("root", DENIED)):
                expected = is_served if who in allowed else refusal
                systems.later("3.5.28 asks who it is", expected, who, name, request)
    systems.ask("root", "RoleDelete", role="readers")


# What alice may: two ranges that touch, one more, and three keys.
RIGHTS = [(b"a", b"c", BOTH), (b"c", b"e", READ), (b"e", b"f", WRITE), (b"p", b"", BOTH),
          (b"r", b"", READ), (b"w", b"", WRITE)]
KEYS = [b"a", b"c", b"e", b"p", b"r", b"w", b"x"]
RANGES = [(b"a", b"e"), (b"a", b"e\0"), (b"a", b"f"), (b"b", b"d"), (b"a", b"\0"), (b"\0", b"\0"),
          (b"p", b"p\0"), (b"p", b"q"), (b"a", b"b"), (b"a", b"a"), (b"x", b"x"), (b"e", b"f"),
          (b"e", b"f\0"), (b"d", b"f")]


def operation(**fields):
    return rpc.RequestOp(**fields)


def put(**fields):
    return operation(request_put=rpc.PutRequest(**fields))


def rights(systems):
    systems.ask("root", "RoleAdd", name="some")
    for key, end, kind in RIGHTS:
        systems.ask("root", "RoleGrantPermission", permission("some", key, end, kind))
    systems.ask("root", "UserAdd", user("alice", "a"))
    systems.ask("root", "UserGrantRole", user="alice", role="some")
    systems.log_in("alice", "a")
    for key in KEYS:
        systems.ask("root", "Put", key=key, value=b"v")
    for key, end in [*RANGES, *((key, b"") for key in KEYS)]:
        read = rpc.RangeRequest(key=key, range_end=end)
        systems.ask("alice", "Range", read)
        systems.ask("alice", "Txn", compare=[rpc.Compare(key=key, range_end=end)])
        systems.ask("alice", "Txn", failure=[operation(request_range=read)])
        watch = rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=key, range_end=end))
        watched(systems, watch, is_permitted=covers(key, end, READ))
    for key in KEYS:
        for options in ({}, {"prev_kv": True}, {"ignore_value": True}, {"ignore_lease": True}):
            systems.ask("alice", "Put", key=key, **options)
            if not options.get("prev_kv"):
                systems.ask("alice", "Txn", failure=[put(key=key, **options)])
    for key, end in [*RANGES, *((key, b"") for key in KEYS)]:
        for previous in (True, False):
            request = rpc.DeleteRangeRequest(key=key, range_end=end, prev_kv=previous)
            systems.ask("alice", "Txn", failure=[operation(request_delete_range=request)])
            systems.ask("alice", "DeleteRange", request)
    transactions(systems)


def covers(key, end, kind):
    """Whether alice's rights of a kind hold all keys of a range."""
    last = {b"": key + b"\0", b"\0": b"\xff" * 9}.get(end, end) if end != key else key + b"\0"
    at = key
    while at < last:
        at = next((to or start + b"\0" for start, to, given in RIGHTS
                   if given in (kind, BOTH) and start <= at < (to or start + b"\0")), None)
        if at is None:
            return False
    return True


def watched(systems, request, is_permitted):
    """A refusal's form is another since 3.5.6, and an open end is looked at since 3.5.33."""
    created = request.create_request
    if is_permitted:
        systems.ask("alice", "Watch", request)
    for who, (code, text) in (("alice", DENIED), (None, NAMELESS), ("garbage", UNKNOWN)):
        if who == "alice" and is_permitted:
            continue
        if who != "alice" and created.range_end:
            continue
        words = {"PERMISSION_DENIED": "PermissionDenied", "INVALID_ARGUMENT": "InvalidArgument",
                 "UNAUTHENTICATED": "Unauthenticated"}[code]
        reason = f"rpc error: code = {words} desc = {text}"
        systems.later(
            "as 3.5.33 refuses a watch",
            lambda answer, reason=reason: not isinstance(answer, tuple) and (
                answer.created, answer.canceled, answer.watch_id, answer.cancel_reason)
            == (True, True, -1, reason),
            who, "Watch", request)


def transactions(systems):
    """What 3.5.1 forgets to look at."""
    def nested(**fields):
        return made("Txn", success=[operation(request_txn=rpc.TxnRequest(**fields))])

    foreign = operation(request_range=rpc.RangeRequest(key=b"x"))
    for request in (
        nested(success=[put(key=b"x")]), nested(failure=[foreign]),
        nested(compare=[rpc.Compare(key=b"x")]), nested(success=list(nested(success=[foreign]).success)),
    ):
        systems.later("3.5.28 looks into nested transactions", DENIED, "alice", "Txn", request)
    systems.later("3.5.30 asks for a right to read", DENIED, "alice", "Txn",
                  made("Txn", success=[put(key=b"w", prev_kv=True)]))
    systems.ask("alice", "Txn", success=[
        put(key=b"a"), operation(request_txn=rpc.TxnRequest(success=[put(key=b"b", prev_kv=True)]))])
    systems.ask("root", "Range", key=b"\0", range_end=b"\0")


def leases(systems):
    """Who puts a key on a lease, or revokes it, must be allowed to write all its keys."""
    for lease, key in ((1, b"a"), (2, b"x"), (3, b"r"), (4, b"w"), (5, None)):
        systems.ask("root", "LeaseGrant", ID=lease, TTL=600)
        if key is not None:
            systems.ask("root", "Put", key=key, lease=lease)
    for lease in (1, 2, 3, 4, 5, 99):
        systems.ask("alice", "Put", key=b"b", lease=lease)
    systems.ask("root", "DeleteRange", key=b"b")
    for lease in (2, 3):
        systems.later("3.5.30 looks at the lease's keys", DENIED, "alice", "Txn",
                      made("Txn", failure=[put(key=b"b"), put(key=b"a", lease=lease)]))
    for lease, may in ((1, True), (2, False), (3, True), (4, False), (5, True), (99, True)):
        systems.later("3.5.9 tells no keys that he may not read", is_served if may else DENIED,
                      "alice", "LeaseTimeToLive", made("LeaseTimeToLive", ID=lease, keys=True))
    for who in ("guest", "alice", "root"):
        for lease in (1, 2, 3, 4, 5, 99):
            if (who, lease) != ("guest", 5):
                systems.ask(who, "LeaseRevoke", ID=lease)


def recipes(systems):
    """Lock and Election act as who calls them."""
    for lease, name in ((6, b"a"), (7, b"x")):
        systems.ask("root", "LeaseGrant", ID=lease, TTL=600)
        for who in ("guest", "alice", "root"):
            systems.ask(who, "Lock", name=name, lease=lease)
            systems.ask(who, "Unlock", key=b"%s/%x" % (name, lease))
            won = systems.ask(who, "Campaign", name=name, lease=lease, value=b"v")
            leader = None if isinstance(won, tuple) else won.leader
            systems.ask(who, "Leader", name=name)
            if leader is not None:
                systems.ask(who, "Proclaim", leader=leader, value=b"w")
                systems.ask("guest", "Proclaim", leader=leader, value=b"w")
                systems.ask("guest", "Resign", leader=leader)
                systems.ask(who, "Resign", leader=leader)
        systems.ask("root", "LeaseRevoke", ID=lease)


def changes(systems):
    """A token outlives changes of rights, which count at once, but not those of its own user."""
    def look():
        for who in ("alice", "guest", "root"):
            systems.ask(who, "Range", key=b"k")
            systems.ask(who, "Put", key=b"k", value=b"v")

    systems.ask("root", "RoleAdd", name="late")
    for name, request in (
        ("RoleGrantPermission", permission("late", b"k")),
        ("UserGrantRole", made("UserGrantRole", user="alice", role="late")),
        ("RoleGrantPermission", permission("late", b"k", kind=BOTH)),
        ("RoleGrantPermission", permission("late", b"k", kind=WRITE)),
        ("RoleRevokePermission", made("RoleRevokePermission", role="late", key=b"k")),
        ("RoleGrantPermission", permission("late", b"j", b"l", kind=BOTH)),
        ("UserRevokeRole", made("UserRevokeRole", name="alice", role="late")),
        ("UserGrantRole", made("UserGrantRole", user="alice", role="late")),
        ("RoleDelete", made("RoleDelete", role="late")),
        ("UserGrantRole", made("UserGrantRole", user="alice", role="root")),
        ("UserRevokeRole", made("UserRevokeRole", name="alice", role="root")),
        ("UserChangePassword", made("UserChangePassword", name="alice", password="b")),
    ):
        systems.ask("root", name, request)
        look()
    systems.log_in("alice", "a")
    systems.log_in("alice", "b")
    look()
    systems.ask("root", "UserDelete", name="alice")
    look()
    systems.log_in("alice", "b")
    systems.ask("root", "UserAdd", user("alice", "b"))
    look()
    systems.log_in("alice", "b")
    systems.ask("root", "UserChangePassword", name="root", password="new")
    systems.root = "nobody"
    look()
    systems.log_in("root", "secret")
    systems.log_in("root", "new")
    systems.root = "root"


def metadata(systems):
    """The token's two names, and what is no token."""
    for forms in (
        [("token", "T")], [("authorization", "T")], [("token", "x"), ("authorization", "T")],
        [("token", "T"), ("authorization", "x")], [("token", ""), ("authorization", "T")],
        [("token", "T"), ("token", "x")], [("token", "x"), ("token", "T")], [("token", "")],
        [("token", ".")], [("token", "T.1")], [("token", "t" * 4000)],
    ):
        answers = []
        for node in (systems.next(), systems.theirs[0]):
            given = [(name, text.replace("T", node.tokens["root"])) for name, text in forms]
            answers.append(node.send(given, "Range", made("Range", key=b"nothing")))
        shown = [(name, text[:9]) for name, text in forms]
        systems.checks.equal(f"{systems.title}: metadata {shown}", *answers)
    if systems.is_newer:
        node = systems.next()
        given = [("authorization", f"Bearer {node.tokens['root']}")]
        answer = node.send(given, "Range", made("Range", key=b"nothing"))
        systems.checks.check(f"{systems.title}: a bearer's token – as since 3.5.32", is_served(answer),
                             answer)


def full(systems):
    """Releases before 3.5.36 look at nobody's rights while there is no space."""
    if not systems.is_newer:
        return
    systems.later("an alarm", is_served, "root", "Alarm", made("Alarm", action=1, alarm=1))
    for who, refusal in ((None, NAMELESS), ("garbage", UNKNOWN), ("guest", DENIED)):
        for name, request in (("DeleteRange", made("DeleteRange", key=b"x")),
                              ("AuthDisable", made("AuthDisable")), ("UserAdd", user("x", "x"))):
            systems.later("3.5.36 looks also while there is no space", refusal, who, name, request)
    systems.later("its end", is_served, "root", "Alarm", made("Alarm", action=2, alarm=1))


def disabling(systems):
    for who in (None, "garbage", "guest"):
        systems.ask(who, "AuthDisable")
    systems.ask("root", "AuthDisable")
    systems.root = None
    systems.ask(None, "AuthStatus")
    systems.ask(None, "AuthDisable")
    for who in ("garbage", "root", "guest"):
        systems.later("3.5.10 looks at no tokens while auth is off", is_served, who, "Range",
                      made("Range", key=b"a"))
    systems.ask(None, "AuthEnable")
    systems.root = "nobody"
    # Tokens of the time before are none.
    systems.ask("root", "Range", key=b"a")
    systems.log_in("root", "new")
    systems.root = "root"
    systems.ask("root", "AuthDisable")
    systems.root = None
    for name in ("root", "alice", "guest", "cn", "blank"):
        systems.ask(None, "UserDelete", name=name)
    systems.ask(None, "RoleDelete", role="some")
    systems.ask(None, "AuthStatus")


def compare(checks, system):
    for count in (1, 3):
        with launch(system, count) as ours, launch("etcd") as theirs:
            title = f"auth, {count} node" + ("s" if count > 1 else "")
            systems = Systems(checks, title, ours, theirs, is_newer=system != "etcd")
            try:
                management(systems)
                enabling(systems)
                management(systems)
                for scene in (access, rights, leases, recipes, metadata, full, changes, disabling):
                    scene(systems)
            finally:
                systems.close()
