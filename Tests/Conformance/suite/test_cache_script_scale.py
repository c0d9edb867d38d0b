"""Scripts on many keys and on large ones, which they do not declare, on one node and on three."""

import itertools
import os
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from harness import MARTLET, wait_until
from harness.admin import AdminAPI
from harness.cache import UNAVAILABLE, VALKEY_SERVER, RawConnection, add_listeners, connect, valkey
from harness.cache_commands import clear, comparable, random_commands

FORWARDED = "martlet_cache_forwarded_operations_total"
SIZES = [300, pytest.param(30_000, marks=pytest.mark.long)]
CALL_ALL = """local replies, at = {}, 1
while at <= #ARGV do
    local reply = redis.pcall(unpack(ARGV, at + 1, at + ARGV[at]))
    if type(reply) == 'table' and reply.err then reply = {err = reply.err:match('%S+') .. ' failed'} end
    replies[#replies + 1], at = reply, at + ARGV[at] + 1
end
return replies"""

# One such element makes a key too large for a coordinator to copy it.
PADDING = "p" * 17_000
PADDINGS = [
    *(["SADD", key, PADDING] for key in ("s", "{t}s", "{t}u")),
    *(["ZADD", key, 0, PADDING] for key in ("z", "{t}z", "{t}y", "names")),
    *(["RPUSH", key, PADDING] for key in ("l", "{t}l", "{t}m")),
    *(["HSET", key, "padding", PADDING] for key in ("b", "{t}1", "user:1")),
    *(["SET", key, PADDING] for key in ("c", "user:22")),
]
INVALIDATE = """local pages = redis.call('sunion', 'tag:' .. ARGV[1], 'tag:none')
redis.call('unlink', 'tag:' .. ARGV[1])
local count = 0
for at = 1, #pages, ARGV[2] do
    count = count + redis.call('del', unpack(pages, at, math.min(at + ARGV[2] - 1, #pages)))
end
return count"""
SCAN_PAGE = """local page = redis.call('scan', ARGV[1], 'match', 'page:*', 'count', 50)
if #page[2] > 0 then redis.call('unlink', unpack(page[2])) end
return {page[1], #page[2]}"""


def wait_for_members(node, count):
    api = AdminAPI(f"http://{node.http}")
    wait_until(lambda: len(api.get("cache")["nodes"]) == count, f"{count} members", ignore=Exception)


def start_cache(make_cluster, size):
    flags = ["--admin-api", "anonymous", "--memory", "2GiB", "--cache-memory", "256MiB"]
    cluster = make_cluster(size, start=False, flags=flags)
    for node in cluster.nodes:
        add_listeners(node)
    cluster.start()
    for node in cluster.nodes:
        wait_for_members(node, size)
    return cluster


@pytest.fixture(scope="module", params=[1, 3])
def addresses(request, make_module_cluster):
    cluster = start_cache(make_module_cluster, request.param)
    return [(cluster.host, node.ports["resp"]) for node in cluster.nodes]


@pytest.fixture
def cache(addresses):
    cache = connect(*addresses[0])
    wait_until(lambda: cache.flushall() and cache.eval("return 1", 0), "scripts", ignore=redis.RedisError)
    return cache


def batches(items, size):
    return [items[start : start + size] for start in range(0, len(items), size)]


def is_comparable(words):
    """Valkey's cursors, and its handling of a negative offset, depend on how it has encoded a key."""
    if "LIMIT" in words and str(words[words.index("LIMIT") + 1]).startswith("-"):
        return False
    return words[0] not in ("MULTI", "EXEC", "DISCARD", "SELECT", "SCAN", "HSCAN", "SSCAN", "ZSCAN")


def fill(cache, pattern, values):
    for part in batches(list(enumerate(values)), 1_000):
        cache.mset({pattern.format(number): value for number, value in part})
    return [pattern.format(number) for number in range(len(values))]


@pytest.mark.skipif(not VALKEY_SERVER, reason="Valkey is not installed")
@pytest.mark.parametrize("count", [600, pytest.param(12_000, marks=pytest.mark.long)])
def test_random_commands_on_large_keys_give_the_replies_of_valkey(addresses, cache, tmp_path, count):
    commands = list(filter(is_comparable, random_commands(count, count)))
    with (
        valkey(tmp_path) as server,
        RawConnection("127.0.0.1", server.port) as theirs,
        RawConnection(*addresses[0]) as ours,
    ):
        for number, part in enumerate(batches(commands, 10)):
            if number % 6 == 0:
                for connection in (ours, theirs):
                    clear(connection)
                    connection.pipeline(PADDINGS)
            call = ["EVAL", CALL_ALL, 0, *(word for words in part for word in (len(words), *words))]
            mine, wanted = ours.call(*call), theirs.call(*call)
            assert mine[0] == "*", (mine, part)
            for words, *replies in zip(part, mine[1], wanted[1], strict=True):
                assert comparable(words, replies[0]) == comparable(words, replies[1]), (words, part)


@pytest.mark.parametrize(
    ("size", "step"),
    [
        (300, 1),
        (300, 1_000),
        pytest.param(30_000, 1, marks=pytest.mark.long),
        pytest.param(50_000, 1_000, marks=pytest.mark.long),
    ],
)
def test_a_tag_invalidates_all_its_pages(cache, size, step):
    pages = fill(cache, "page:{}", ["html"] * size)
    cache.sadd("tag:menu", *pages, "page:expired")
    assert cache.eval(INVALIDATE, 0, "menu", step) == size
    assert cache.dbsize() == 0


@pytest.mark.long
def test_an_invalidation_whose_node_stalls_fails_or_is_complete(make_cluster):
    # The chain keeps the script busy between reading the tags and deleting their pages.
    script = """local pages, at = redis.call('mget', unpack(ARGV)), 0
    while at do at = redis.call('get', 'link:' .. at) end
    for _, page in ipairs(pages) do if page then redis.call('del', page) end end
    return redis.call('del', unpack(ARGV))"""
    cluster = start_cache(make_cluster, 3)
    stalled, other, _ = cluster.nodes
    cache = connect(cluster.host, stalled.ports["resp"])
    wait_until(lambda: cache.flushall() and cache.eval("return 1", 0), "scripts", ignore=redis.RedisError)
    pages = fill(cache, "page:{}", ["html"] * 100)
    tags = fill(cache, "tag:{}", pages)
    fill(cache, "link:{}", range(1, 501))
    forwarded = stalled.metric(FORWARDED)
    with ThreadPoolExecutor() as pool:
        reply = pool.submit(cache.eval, script, 0, *tags)
        wait_until(lambda: stalled.metric(FORWARDED) > forwarded + len(tags), "the script's reads")
        stalled.process.freeze()
        try:
            wait_for_members(other, 2)
        finally:
            stalled.process.send_signal(signal.SIGCONT)
        error = reply.exception()
    wait_for_members(other, 3)
    assert error is None or isinstance(error, redis.ResponseError)
    assert error or cache.exists(*pages) == 0


@pytest.mark.long
def test_too_many_keys_on_several_nodes_change_nothing(addresses, cache):
    if len(addresses) == 1:
        pytest.skip("one node has no such limit")
    cache.sadd("tag:menu", *fill(cache, "page:{}", ["html"] * 100), *range(66_000))
    with pytest.raises(redis.ResponseError, match=r"more than 65536 undeclared keys.*do less"):
        cache.eval(INVALIDATE, 0, "menu", 1_000)
    assert cache.dbsize() == 101


@pytest.mark.long
def test_deleted_keys_may_be_larger_than_any_copy(cache):
    for number in range(80):
        cache.set(f"page:{number}", bytes(1 << 20))
        cache.sadd("tag:menu", f"page:{number}")
    assert cache.eval(INVALIDATE, 0, "menu", 1_000) == 80


@pytest.mark.parametrize("size", [300, pytest.param(10_000, marks=pytest.mark.long)])
def test_a_script_follows_an_index(cache, size):
    fill(cache, "item:{}", [f'{{"kind": {number % (size // 2)}}}' for number in range(size)])
    fill(cache, "price:{}", [25] * size)
    cache.sadd("basket", *range(size))
    script = """local total = 0
    for _, id in ipairs(redis.call('smembers', KEYS[1])) do
        total = total + redis.call('get', 'price:' .. cjson.decode(redis.call('get', 'item:' .. id)).kind)
    end
    return total"""
    assert cache.eval(script, 1, "basket") == 25 * size


@pytest.mark.parametrize("size", [70, pytest.param(500, marks=pytest.mark.long)])
def test_a_script_follows_a_chain(cache, size):
    fill(cache, "link:{}", range(1, size + 1))
    script = "local at = 0 while true do at = redis.call('get', 'link:' .. at) or error('end ' .. at) end"
    with pytest.raises(redis.ResponseError, match=f"end {size}"):
        cache.eval(script, 0)


@pytest.mark.long
def test_a_longer_chain_needs_one_node(addresses, cache):
    script = """local at = 0
    while redis.call('set', 'last', at) and redis.call('exists', ARGV[1] .. at) == 1 do
        at = redis.call('get', ARGV[1] .. at)
    end
    return at"""
    fill(cache, "link:{}", range(1, 2_001))
    if len(addresses) > 1:
        with pytest.raises(redis.ResponseError, match=r"not executed.*one hash tag"):
            cache.eval(script, 0, "link:")
        assert not cache.exists("last")
    fill(cache, "{{t}}link:{}", range(1, 2_001))
    assert cache.eval(script.replace("'last'", "KEYS[1]"), 1, "{t}last", "{t}link:") == b"2000"


@pytest.mark.parametrize("size", SIZES)
def test_scan_returns_pages_of_about_count_keys(addresses, cache, size):
    fill(cache, "page:{}", ["html"] * size)
    others = fill(cache, "other:{}", ["kept"] * 100)
    cursor, counts = 0, []
    for each in itertools.cycle([connect(*address) for address in addresses]):
        cursor, count = each.eval(SCAN_PAGE, 0, cursor)
        counts.append(count)
        if cursor == b"0":
            break
    assert (sum(counts), cache.dbsize()) == (size, len(others)) and max(counts) <= 100


@pytest.mark.parametrize("size", SIZES)
def test_a_script_scans_to_the_end(cache, size):
    fill(cache, "page:{}", ["html"] * size)
    script = """local cursor, count = '0', 0
    redis.call('set', 'page:new', 1)
    repeat
        local page = redis.call('scan', cursor, 'match', 'page:*')
        if #page[2] > 0 then count = count + redis.call('del', unpack(page[2])) end
        cursor = page[1]
    until cursor == '0'
    return {count, redis.call('dbsize')}"""
    assert cache.eval(script, 0) == [size + 1, 0]


def test_a_cursor_passes_between_a_script_and_a_client(cache):
    wanted, found, cursor = fill(cache, "page:{}", ["html"] * 600), set(), 0
    for is_script in itertools.cycle([True, False]):
        words = ["SCAN", cursor, "COUNT", 20]
        call = ["EVAL", "return redis.call(unpack(ARGV))", 0] if is_script else []
        cursor, keys = cache.execute_command(*call, *words)
        found.update(key.decode() for key in keys)
        if int(cursor) == 0:
            break
    assert found == set(wanted)


def test_time_and_random_choices_take_effect_as_the_script_saw_them(cache):
    script = """local name = redis.call('time')[2] .. ':' .. math.random(1e9)
    redis.call('sadd', 'drawn', name)
    local members = redis.call('spop', 'pool', 3)
    redis.call('sadd', 'drawn', redis.call('spop', 'pool'), unpack(members))
    return {name, redis.call('scard', 'pool')}"""
    cache.sadd("pool", *range(1_000))
    cache.sadd("drawn", PADDING)
    names, counts = zip(*(cache.eval(script, 0) for _ in range(3)), strict=True)
    pool, drawn = cache.smembers("pool"), cache.smembers("drawn")
    assert counts == (996, 992, 988) and len(set(names)) == 3
    assert drawn ^ pool == {b"%d" % number for number in range(1_000)} | {*names, PADDING.encode()}


def test_a_stopped_script_leaves_a_large_key_as_it_was(addresses, cache):
    cache.zadd("board", {f"player{number}": number for number in range(1_000)})
    before = cache.zscan("board", count=2_000)
    script = "redis.call('zpopmin', 'board', 9) redis.call('set', 'new', 1) string.rep('x', 1e9)"
    with connect(*addresses[-1]).pipeline() as watcher:
        watcher.watch("board")
        with pytest.raises(redis.ResponseError, match="memory"):
            cache.eval(script, 0)
        watcher.multi()
        assert watcher.exists("new").execute() == [0]
    assert cache.zscan("board", count=2_000) == before


@pytest.mark.released
def test_scripts_in_a_rolling_upgrade(make_cluster):
    cluster = make_cluster(3, start=False, binary=os.environ["RELEASED_MARTLET"])
    for node in cluster.nodes:
        add_listeners(node)
    cluster.start()

    def works(node):
        cache = connect(cluster.host, node.ports["resp"])
        cache.sadd("tag:menu", PADDING, *fill(cache, "page:{}", ["html"] * 20))
        cache.eval("redis.call('srem', 'tag:menu', 'page:0')", 1, "page:0")
        return cache.eval(INVALIDATE, 0, "menu", 1_000) == 19

    for upgraded in cluster.nodes:
        upgraded.stop()
        upgraded.binary = MARTLET
        upgraded.start()
        for node in cluster.nodes:
            wait_until(lambda node=node: works(node), "a script", ignore=UNAVAILABLE)
