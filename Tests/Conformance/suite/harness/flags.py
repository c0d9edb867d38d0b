"""OFREP clients, and a comparison of a node's evaluations with flagd's on generated rules and contexts.

The generators leave out the conversions in which openfeature-flagd-core departs from JsonLogic, which
docs/services/flags.md lists.
"""

import json
import random
from collections import Counter

import requests
from openfeature.contrib.provider.ofrep import OFREPProvider
from openfeature.contrib.tools.flagd.core import FlagdCore
from openfeature.evaluation_context import EvaluationContext
from openfeature.exception import GeneralError

from .admin import AdminAPI

VARIANTS = ["a", "b", "c"]
PLANS = ["free", "pro", "team", "Pro", "é", "e\u0301", "日本"]
VERSIONS = ["1", "1.2", "v1.2.3", "1.10.0", "2.0.0-rc.2", "2.0.0-rc.10", "2.0.0-beta", "V2.0.0+7", "0.9.9"]
DOMAINS = ["@example.com", "@example.org", "@shop.example.com"]


def connect(session: requests.Session, api: AdminAPI, account) -> requests.Session:
    session.trust_env = False
    session.verify = str(account.ca.cert)
    session.headers.update(api.headers)
    return session


def provider(account, node=None, base="", headers=None) -> OFREPProvider:
    """OpenFeature's provider, logged in as one of `Tenants`' accounts with a password."""
    api = AdminAPI.of(account, node)
    result = OFREPProvider(api.url + base, headers_factory=lambda: api.headers | (headers or {}), timeout=60)
    connect(result.session, api, account)
    return result


def var(name, *default):
    return {"var": [name, *default]} if default else {"var": name}


class Rules:
    """Generates targeting rules over the attributes of `context`."""

    def __init__(self, rng: random.Random):
        self.rng = rng

    def pick(self, *makers):
        return self.rng.choice(makers)()

    def number(self, depth):
        rng = self.rng
        leaves = [lambda: rng.randint(0, 90), lambda: var("age"), lambda: var("score", 0.5)]
        leaves += [lambda: var("orders.0", 3), lambda: var("zip"), lambda: {"%": [var("id", 1), 97]}]
        if depth == 0:
            return self.pick(*leaves)
        total = {"+": [var("current"), var("accumulator")]}
        return self.pick(
            *leaves,
            lambda: {rng.choice(["+", "*", "min", "max"]): [self.number(depth - 1), self.number(depth - 1)]},
            lambda: {"-": [self.number(depth - 1), rng.randint(1, 9)]},
            lambda: {"/": [self.number(depth - 1), rng.randint(1, 9)]},
            lambda: {"reduce": [{"map": [var("orders"), {"*": [var(""), 2]}]}, total, 0]},
        )

    def text(self):
        rng = self.rng
        return self.pick(
            lambda: var(rng.choice(["plan", "email", "device.os", "targetingKey"])),
            lambda: {"cat": [var("plan"), "-", var("age")]},
            lambda: {"substr": [var("email", "none"), rng.randint(-14, 4), rng.randint(-3, 9)]},
        )

    def condition(self, depth, may_refer=True):
        rng = self.rng
        order = ["<", "<=", ">", ">="]
        leaves = [
            lambda: {rng.choice(["==", "!=", "===", "!=="]): [self.text(), rng.choice(PLANS)]},
            lambda: {rng.choice(order): [self.number(2), {"+": [self.number(1)]}]},
            lambda: {rng.choice(["==", "!="]): [var("zip"), rng.randint(1, 9)]},
            lambda: {rng.choice(order): [var("plan", "z"), rng.choice(PLANS)]},
            lambda: {"<=": [18, var("age"), 65]},
            lambda: {"in": [self.text(), rng.sample(PLANS + ["ios"], 3)]},
            lambda: {"in": [rng.choice(["example.c", "é", "1"]), self.text()]},
            lambda: {"in": ["admin", {"merge": [var("roles"), var("plan")]}]},
            lambda: {"starts_with": [self.text(), rng.choice(["u", "user-1", "e", "pro"])]},
            lambda: {"ends_with": [self.text(), rng.choice(DOMAINS)]},
            lambda: {
                "sem_ver": [var("version"), rng.choice([*order, "=", "!=", "^", "~"]), rng.choice(VERSIONS)]
            },
            lambda: {
                rng.choice(["all", "some", "none"]): [var("orders"), {">": [var(""), rng.randint(0, 50)]}]
            },
            lambda: {"filter": [var("roles"), {"==": [var(""), "dev"]}]},
            lambda: {"missing": ["email", "device.os"]},
            lambda: {"missing_some": [2, ["plan", "age", "beta"]]},
            lambda: {"!!": var(rng.choice(["beta", "roles", "device", "score"]))},
            lambda: {">": [var("$flagd.timestamp"), rng.choice([1_000_000_000, 9_000_000_000])]},
        ]
        if may_refer:
            leaves.append(lambda: {"$ref": f"segment-{rng.randrange(3)}"})
        if depth == 0 or rng.random() < 0.5:
            return self.pick(*leaves)
        parts = [self.condition(depth - 1, may_refer) for _ in range(rng.randint(2, 3))]
        return rng.choice([{"and": parts}, {"or": parts}, {"!": [parts[0]]}])

    def rollout(self):
        rng = self.rng
        weights = [lambda: [], lambda: [rng.randint(0, 100)], lambda: [rng.randint(1, 700_000_000)]]
        weights.append(lambda: [{"-": [var("age", 30), 25]}])
        weight = rng.choice(weights)
        buckets = [[variant, *weight()] for variant in VARIANTS]
        by = self.pick(
            list,
            list,
            lambda: [{"cat": [var("$flagd.flagKey"), var("email")]}],
            lambda: [var(rng.choice(["email", "id", "score", "beta", "device"]))],
        )
        return {"fractional": by + buckets}

    def result(self, depth):
        leaves = [self.rollout, lambda: self.rng.choice(VARIANTS), lambda: None, lambda: var("wish")]
        return self.branches(depth - 1) if depth and self.rng.random() < 0.3 else self.pick(*leaves)

    def branches(self, depth):
        arms = [
            part for _ in range(self.rng.randint(1, 2)) for part in (self.condition(2), self.result(depth))
        ]
        return {"if": arms + ([self.result(depth)] if self.rng.random() < 0.7 else [])}


def definition(rng: random.Random, flag_count: int) -> dict:
    rules, flags = Rules(rng), {}
    for number in range(flag_count):
        flag = {"state": "ENABLED", "variants": {name: f"{name}{number}" for name in VARIANTS}}
        if number % 3 == 0:
            flag |= {"variants": {"true": "yes", "false": "no"}, "targeting": {"!!": [rules.condition(2)]}}
        else:
            flag["targeting"] = rules.rollout() if number % 3 == 1 else rules.branches(1)
            flag["defaultVariant"] = rng.choice([*VARIANTS, None])
        flags[f"flag-{number}"] = flag | ({"metadata": {"team": number}} if number % 2 else {})
    flags["static"] = {"state": "ENABLED", "variants": {"a": "x"}, "defaultVariant": "a", "targeting": {}}
    flags["disabled"] = flags["flag-1"] | {"state": "DISABLED"}
    # flagd-core cannot load an evaluator that has a JSON escape.
    segments = (rules.condition(1, may_refer=False) for _ in range(1000))
    plain = (rule for rule in segments if "\\" not in json.dumps(rule))
    evaluators = {f"segment-{number}": next(plain) for number in range(3)}
    return {"flags": flags, "$evaluators": evaluators, "metadata": {"team": "all", "stage": 1.5}}


def context(rng: random.Random) -> dict:
    """Each attribute is missing now and then."""
    attributes = {
        "targetingKey": rng.choice(["user-", "ü", "😀" * 9]) + str(rng.getrandbits(rng.randint(1, 40))),
        "email": f"u{rng.randrange(10**6)}{rng.choice(DOMAINS)}",
        "plan": rng.choice(PLANS),
        "age": rng.randint(0, 90),
        "id": rng.getrandbits(rng.randint(1, 63)),
        "zip": str(rng.randint(1, 9)),
        "score": rng.choice([rng.uniform(-9, 99), rng.randint(-64, 64) / 16, 2.0 ** rng.randint(-30, 70)]),
        "beta": rng.random() < 0.5,
        "version": rng.choice([*VERSIONS, "latest", "1.02", 2, 1.5]),
        "roles": rng.sample(["admin", "dev", "ops"], rng.randint(0, 3)),
        "orders": [rng.randint(1, 60) for _ in range(rng.randint(0, 4))],
        "device": {"os": rng.choice(["ios", "android"]), "id": [rng.randint(-999, 999), None], "x": 0.5},
        "wish": rng.choice([*VARIANTS, "unknown"]),
    }
    return {name: value for name, value in attributes.items() if rng.random() < 0.9}


def flagd_result(flagd: FlagdCore, key: str, attributes: dict) -> dict:
    """What OFREP should return, without an error's details."""
    given = EvaluationContext(attributes.get("targetingKey"), attributes)
    try:
        details = flagd.resolve_string_value(key, "", given)
    except GeneralError:
        return {"key": key, "errorCode": "GENERAL"}
    result = {"key": key, "reason": str(details.reason.value), "variant": details.variant or ""}
    return (
        result | {"metadata": details.flag_metadata} | ({"value": details.value} if details.variant else {})
    )


def compare_with_flagd(account, seeds, context_count: int, flag_count: int) -> Counter:
    """Evaluate a generated set per seed on all running nodes in turn. Returns how often each reason came."""
    apis = [AdminAPI.of(account, node) for node in account.cluster.running]
    reasons: Counter = Counter()
    with connect(requests.Session(), apis[0], account) as session:
        for seed in seeds:
            rng = random.Random(seed)
            flags, flagd = definition(rng, flag_count), FlagdCore()
            flagd.set_flags(json.dumps(flags))
            apis[0].put("flag-sets/generated", flags)
            for number in range(context_count):
                attributes = context(rng)
                url = f"{apis[number % len(apis)].url}/flag-sets/generated/ofrep/v1/evaluate/flags"
                response = session.post(url, json={"context": attributes}, timeout=60)
                assert response.status_code == 200, response.text
                results = {result["key"]: result for result in response.json()["flags"]}
                assert results.keys() == flags["flags"].keys()
                for key, result in results.items():
                    if result.pop("errorDetails", None):
                        del result["metadata"]
                    expected = flagd_result(flagd, key, attributes)
                    assert result == expected, (
                        f"{result} != {expected}: {flags['flags'][key]} on {attributes}"
                    )
                    reasons[result.get("reason", "ERROR")] += 1
    return reasons
