"""Users, roles and their rights as etcd keeps them, and who may do what by them.

A verdict is what a request is refused with, or None. There are two: that of releases since 3.5.36,
which Martlet follows, and that of 3.5.1, which forgets to look at some things.
"""

import etcd3.etcdrpc as rpc
from etcd3.etcdrpc.auth_pb2 import Permission

NAMELESS = ("INVALID_ARGUMENT", "etcdserver: user name is empty")
UNKNOWN = ("UNAUTHENTICATED", "etcdserver: invalid auth token")
DENIED = ("PERMISSION_DENIED", "etcdserver: permission denied")
REFUSALS = (NAMELESS, UNKNOWN, DENIED)
READ, WRITE, BOTH = Permission.READ, Permission.WRITE, Permission.READWRITE

# For root alone; 3.5.1 does some for everybody, and refuses others in other words.
FOR_ROOT = {"Compact", "HashKV"}

# Served without a login.
FOR_STRANGERS = {"Authenticate", "MemberList"}


def interval(key, end):
    """Where a range begins and ends; an empty one is its key."""
    if end == b"\0":
        return key, b"\xff" * 99
    return key, end if end > key else key + b"\0"


class Need:
    """A right to read or write a range; `is_forgotten` by 3.5.1."""

    def __init__(self, kind, key, end=b"", is_forgotten=False):
        self.kind, self.key, self.end, self.is_forgotten = kind, key, end, is_forgotten


def needs(request, keys_of, depth=0):
    """The rights that a request takes; `keys_of` tells the keys of a lease, or of all for None."""
    if isinstance(request, rpc.RangeRequest):
        yield Need(READ, request.key, request.range_end, depth > 1)
    elif isinstance(request, rpc.PutRequest):
        yield Need(WRITE, request.key, is_forgotten=depth > 1)
        if request.lease:
            yield from (Need(WRITE, key, is_forgotten=depth > 0) for key in keys_of(request.lease))
        if request.prev_kv:
            yield Need(READ, request.key, is_forgotten=depth > 0)
    elif isinstance(request, rpc.DeleteRangeRequest):
        yield Need(WRITE, request.key, request.range_end, depth > 1)
        if request.prev_kv:
            yield Need(READ, request.key, request.range_end, depth > 1)
    elif isinstance(request, rpc.TxnRequest):
        yield from (Need(READ, one.key, one.range_end, depth > 0) for one in request.compare)
        for operation in [*request.success, *request.failure]:
            kind = operation.WhichOneof("request")
            if kind is not None:
                yield from needs(getattr(operation, kind), keys_of, depth + 1)
    elif isinstance(request, rpc.LeaseRevokeRequest):
        yield from (Need(WRITE, key) for key in keys_of(request.ID))
    elif isinstance(request, rpc.LeaseKeepAliveRequest):
        yield from (Need(WRITE, key, is_forgotten=True) for key in keys_of(request.ID))
    elif request.DESCRIPTOR.name == "LeaseLeasesRequest":
        yield from (Need(READ, key, is_forgotten=True) for key in keys_of(None))
    elif isinstance(request, rpc.LeaseTimeToLiveRequest) and request.keys:
        yield from (Need(READ, key, is_forgotten=True) for key in keys_of(request.ID))


class Model:
    def __init__(self):
        self.passwords = {}
        self.roles_of = {}
        self.permissions = {}  # by role: kind by (key, end)
        self.logged_in = set()  # whose last token is good

    def is_root(self, user):
        return "root" in self.roles_of[user]

    def covers(self, user, need):
        """Whether the union of a user's rights holds every key of a range."""
        given = [interval(key, end) for role in self.roles_of[user]
                 for (key, end), kind in self.permissions.get(role, {}).items()
                 if kind in (need.kind, BOTH)]
        at, last = interval(need.key, need.end)
        while at < last:
            at = max((end for start, end in given if start <= at < end), default=None)
            if at is None:
                return False
        return True

    def stranger(self, who, name):
        """What somebody is told who has to log in first; None if he has, or need not."""
        if name in FOR_STRANGERS or who in self.logged_in:
            return None
        return NAMELESS if who is None else UNKNOWN

    def verdicts(self, who, name, request, keys_of):
        """What later releases say to who has logged in, and what 3.5.1 does."""
        if name in FOR_STRANGERS or self.is_root(who):
            return None, None
        if name in FOR_ROOT or name == "Alarm" and request.action != rpc.AlarmRequest.GET:
            return DENIED, None
        missing = [need for need in needs(request, keys_of) if not self.covers(who, need)]
        return (DENIED if missing else None,
                DENIED if any(not need.is_forgotten for need in missing) else None)

    def note(self, name, request):
        """What an accepted change of users and roles does."""
        if name == "UserAdd":
            self.passwords[request.name], self.roles_of[request.name] = request.password, set()
        elif name == "UserDelete":
            del self.passwords[request.name], self.roles_of[request.name]
            self.logged_in.discard(request.name)
        elif name == "UserChangePassword":
            self.passwords[request.name] = request.password
            self.logged_in.discard(request.name)
        elif name == "UserGrantRole":
            self.roles_of[request.user].add(request.role)
        elif name == "UserRevokeRole":
            self.roles_of[request.name].remove(request.role)
        elif name == "RoleAdd":
            self.permissions[request.name] = {}
        elif name == "RoleDelete":
            del self.permissions[request.role]
            for roles in self.roles_of.values():
                roles.discard(request.role)
        elif name == "RoleGrantPermission":
            given = request.perm
            self.permissions[request.name][given.key, given.range_end] = given.permType
        elif name == "RoleRevokePermission":
            del self.permissions[request.role][request.key, request.range_end]
