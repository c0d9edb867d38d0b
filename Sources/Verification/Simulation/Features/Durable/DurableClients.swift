internal import MartletCacheStore
internal import MartletCheckers
internal import MartletFormats
internal import MartletModel

/// Redis clients on a durable prefix, which act in bursts so that their units conflict.
///
/// They use a few keys at a time, and turn to new ones before the history of those is too long to check.
final class DurableClients: SimulationComponent {
    private typealias Command = [String]

    private enum ValueKind: CaseIterable {
        case string, counter, hash, list, sortedSet, stream
    }

    /// Keys of one type; the first two share a hash tag, and each next one is in the next partition.
    private struct KeyGroup {
        let kind: ValueKind
        let keys: [String]
        var checker: CacheUnitChecker
        var isReadAtEnd = false
    }

    /// Two strings that no random client writes; `far` is in the partition after that of `near`.
    struct ReservedKeys {
        fileprivate let group: Int
        let near: String
        let far: String
    }

    /// How far a node's wall clock may be from the true time.
    static let skewMilliseconds: Int64 = 200

    private static let clientCount = 6
    private static let openGroupCount = 3
    private static let fields = ["f0", "f1", "f2"]

    /// Runs two commands, of which the first has `ARGV[1]` words.
    private static let script = """
        local last = ARGV[1] + 1
        return {redis.call(unpack(ARGV, 2, last)), redis.call(unpack(ARGV, last + 1))}
        """

    /// What every run must reach before its clients stop.
    private static let required: [CoverageProbe] = [
        .durableCommand, .durablePipeline, .durableTaggedTransaction, .durableSpanningWrite,
        .durableSpanningRead, .durableWatchPassed, .durableExpirySet, .durableKeysListed,
        .durablePartitionMoved, .durableScript,
    ]

    let context: SimulationContext
    private let network: ClientNetwork
    private let prefix: DurablePrefix

    /// A hash tag for each partition.
    private let tags: [String]
    private var random: SeededGenerator
    private var groups: [KeyGroup] = []

    /// The indexes of the groups that are still written.
    private var openGroups: [Int] = []
    private var valueCount = 0
    private var isFinishing = false

    init(_ network: ClientNetwork, on prefix: DurablePrefix) {
        context = network.context
        self.network = network
        self.prefix = prefix
        random = SeededGenerator(seed: context.options.seed, subsystem: "durable clients")
        let names = (0..<100).map { "{\($0)}" }
        tags = (0..<prefix.partitionCount).compactMap { index in
            names.first { prefix.index(ofSlot: HashSlot.of(ByteSlice($0))) == index }
        }
    }

    var unfinishedWork: String? {
        if let probe = missingProbe { return "the run does not reach \(probe)" }
        return groups.first { !$0.isReadAtEnd }.map { "\($0.keys) cannot be read" }
    }

    private var missingProbe: CoverageProbe? {
        context.marks.first { $0.count == 0 && Self.required.contains($0.mark) }?.mark
    }

    func start() {
        openGroups = (0..<Self.openGroupCount).map { _ in addGroup() }
        for _ in 0..<Self.clientCount { proceed(RESPClient(network, patientPermille: 400)) }
    }

    /// The time until some moment of the burst that follows `pause`.
    func timeToBurst(after pause: UInt64) -> UInt64 {
        let (period, step) = (
            options.clientPause, options.diskLatency + options.network.typicalDelay
        )
        return pause + period - (now + pause) % period + random.between(0...8 * step)
    }

    func check() throws(Violation) { for group in groups { try group.checker.check() } }

    func reserveKeys(from partition: Int) -> ReservedKeys {
        let group = addGroup(of: .string, from: partition)
        return ReservedKeys(group: group, near: groups[group].keys[0], far: groups[group].keys[2])
    }

    /// Sends a command on a new connection, and calls `next` if it succeeds.
    func send(
        _ command: [String],
        on keys: ReservedKeys,
        to node: SimulatedNode,
        then next: @escaping () -> Void = {}
    ) {
        guard let client = patientClient(of: node) else { return }
        let end = begin([command], on: keys.group, as: .durableCommand)
        client.send(command) { reply in
            end(reply.map { [$0] })
            client.close()
            if reply?.isError == false { next() }
        }
    }

    func list(_ keys: ReservedKeys, at node: SimulatedNode) {
        guard let client = patientClient(of: node) else { return }
        list(keys.group, from: nil, by: client, then: client.close)
    }

    private func patientClient(of node: SimulatedNode) -> RESPClient? {
        let client = RESPClient(network, patientPermille: 1_000)
        return isFaulty && client.connect(to: node) ? client : nil
    }

    private func addGroup(of kind: ValueKind? = nil, from partition: Int? = nil) -> Int {
        let (number, skew) = (groups.count, Self.skewMilliseconds)
        let keys = [0, 0, 1, 2].enumerated().map { index, offset in
            let tag = tags[((partition ?? number) + offset) % tags.count]
            return "\(prefix.bytes.text)\(number):\(index)\(tag)"
        }
        let origin = context.wallMilliseconds - Int64(now / 1_000_000)
        let checker = CacheUnitChecker(clockAtZero: origin - skew...origin + skew)
        let kind = kind ?? random.pick(ValueKind.allCases)
        groups.append(KeyGroup(kind: kind, keys: keys, checker: checker))
        return number
    }

    private func proceed(_ client: RESPClient) {
        guard clientsAreActive else { return }
        schedule(after: timeToBurst(after: random.between(0...options.clientPause))) { [self] in
            guard client.connect() else { return proceed(client) }
            isFinishing = !isFaulty && missingProbe == nil
            guard isFinishing else { return act(by: client) }
            let unread = groups.indices.filter { !groups[$0].isReadAtEnd }
            if !unread.isEmpty { readAll(of: random.pick(unread), by: client) }
        }
    }

    private func act(by client: RESPClient) {
        // Old keys have their values on the disk.
        if random.happens(permille: 50) {
            return readAll(of: random.below(groups.count), by: client)
        }
        let slot = Int(now / (4 * options.clientPause)) % openGroups.count
        if groups[openGroups[slot]].checker.isFull { openGroups[slot] = addGroup() }
        let group = openGroups[slot]
        let (kind, keys) = (groups[group].kind, groups[group].keys)
        let (key, apart) = (random.pick(keys), [keys[random.below(2)], keys[2]])
        let spanning = (apart + keys[3...].prefix(random.below(2))).shuffled(using: &random)
        switch random.below(groups[group].checker.acceptsWrites ? 28 : 8) {
        case 0..<3: send([read(key, kind)], to: group, by: client, as: .durableCommand)
        case 3..<6: readAll(of: group, by: client)
        case 6..<8: list(group, from: random.pick([nil, "0"]), by: client) { self.proceed(client) }
        case 8..<11: send([change(key, kind)], to: group, by: client, as: .durableCommand)
        case 11:
            let commands = [change(key, kind), change(random.pick(keys), kind), read(key, kind)]
            send(commands, to: group, by: client, as: .durablePipeline)
        case 12..<14:
            let last =
                random.happens(permille: 300) ? ["RENAME", keys[1], keys[0]] : read(keys[0], kind)
            let commands = [change(keys[0], kind), change(keys[1], kind), last]
            transact(commands, on: group, by: client, as: .durableTaggedTransaction)
        case 14..<18:
            let commands = spanning.map { change($0, kind) } + [read(key, kind)]
            transact(commands, on: group, by: client, as: .durableSpanningWrite)
        case 18..<20:
            let command =
                (kind == .string || kind == .counter) && random.happens(permille: 800)
                ? ["MSET"] + spanning.flatMap { [$0, nextValue(of: kind)] } : ["DEL"] + spanning
            send([command], to: group, by: client, as: .durableSpanningWrite)
        case 20..<22: watch(random.pick([[key], spanning]), of: group, by: client)
        case 22..<24 where kind == .list:
            send([["BLPOP", key, "0.1"]], to: group, by: client, as: .durableBlockingPop)
        case 22..<26:
            evaluate([change(keys[0], kind), change(keys[1], kind)], on: group, by: client)
        default:
            let time = context.wallMilliseconds + Int64(min(random.heavyTailed(200), 5_000))
            send([["PEXPIREAT", key, "\(time)"]], to: group, by: client, as: .durableExpirySet)
        }
    }

    /// A value that no other write has; one that is not a number is long enough to be evicted.
    private func nextValue(of kind: ValueKind) -> String {
        valueCount += 1
        return kind == .counter || kind == .sortedSet
            ? "\(valueCount)" : "v\(valueCount)" + String(repeating: "_", count: 80)
    }

    private func read(_ key: String, _ kind: ValueKind) -> Command {
        switch kind {
        case .string, .counter: ["GET", key]
        case .hash: ["HMGET", key] + Self.fields
        case .list: ["LRANGE", key, "0", "-1"]
        case .sortedSet: ["ZRANGE", key, "0", "-1", "WITHSCORES"]
        case .stream: ["XRANGE", key, "-", "+"]
        }
    }

    private func change(_ key: String, _ kind: ValueKind) -> Command {
        if random.happens(permille: 100) { return ["DEL", key] }
        let (value, field) = (nextValue(of: kind), random.pick(Self.fields))
        let adds = random.happens(permille: 700)
        switch kind {
        case .string: return [adds ? "APPEND" : "SET", key, value]
        case .counter: return ["INCRBY", key, adds ? value : "-" + value]
        case .hash: return adds ? ["HSET", key, field, value] : ["HDEL", key, field]
        case .list: return adds ? [random.pick(["LPUSH", "RPUSH"]), key, value] : ["LPOP", key]
        case .stream:
            return adds ? ["XADD", key, "0-*", field, value] : ["XTRIM", key, "MAXLEN", "1"]
        case .sortedSet:
            if adds { return ["ZADD", key, value, field] }
            return random.happens(permille: 500) ? ["ZREM", key, field] : ["ZPOPMIN", key]
        }
    }

    private func readAll(of group: Int, by client: RESPClient) {
        let (kind, keys) = (groups[group].kind, groups[group].keys)
        guard kind == .string || kind == .counter else {
            return transact(
                keys.map { read($0, kind) },
                on: group,
                by: client,
                as: .durableSpanningRead
            )
        }
        send([["MGET"] + keys], to: group, by: client, as: .durableSpanningRead)
    }

    /// If the transaction commits, what was read after `WATCH` counts as a part of it.
    private func watch(_ keys: [String], of group: Int, by client: RESPClient) {
        let kind = groups[group].kind
        let reads = keys.map { read($0, kind) }
        client.send(pipeline: [["WATCH"] + keys] + reads) { [self] replies in
            guard let replies, !replies.contains(where: \.isError),
                groups[group].checker.acceptsWrites
            else { return proceed(client) }
            transact(
                [change(random.pick(groups[group].keys), kind)],
                after: (reads, replies.dropFirst().map(\.text)),
                on: group,
                by: client,
                as: .durableWatchPassed
            )
        }
    }

    /// Sends `KEYS`, or with a cursor all the calls of a `SCAN`.
    private func list(
        _ group: Int,
        from cursor: String?,
        by client: RESPClient,
        then finish: @escaping () -> Void
    ) {
        let (keys, pattern) = (groups[group].keys, "\(prefix.bytes.text)\(group):*")
        let ends = keys.map { begin([["LISTED", $0]], on: group, as: .durableKeysListed) }
        func ask(from cursor: String?, found: [Reply]) {
            let command = cursor.map { ["SCAN", $0, "MATCH", pattern, "COUNT", "20"] }
            client.send(command ?? ["KEYS", pattern]) { reply in
                let parts = reply?.elements ?? []
                let found = found + (cursor == nil ? parts : parts.last?.elements ?? [])
                if cursor != nil, let next = parts.first?.text, next != "0" {
                    return ask(from: next, found: found)
                }
                for (key, end) in zip(keys, ends) {
                    let flag = Reply.integer(found.contains { $0.text == key } ? 1 : 0)
                    end(reply.map { [$0.isError ? $0 : flag] })
                }
                finish()
            }
        }
        ask(from: cursor, found: [])
    }

    /// Sends each command as a unit of its own.
    private func send(
        _ commands: [Command],
        to group: Int,
        by client: RESPClient,
        as probe: CoverageProbe
    ) {
        let ends = commands.map { begin([$0], on: group, as: probe) }
        client.send(pipeline: commands) { [self] replies in
            for (index, end) in ends.enumerated() { end(replies.map { [$0[index]] }) }
            proceed(client)
        }
    }

    /// The script declares only its first key.
    private func evaluate(_ commands: [Command], on group: Int, by client: RESPClient) {
        let end = begin(commands, on: group, as: .durableScript)
        let call =
            ["EVAL", Self.script, "1", commands[0][1], "\(commands[0].count)"] + commands.joined()
        client.send(call) { [self] reply in
            end(reply.map { $0.isError ? [$0] : $0.elements })
            proceed(client)
        }
    }

    private func transact(
        _ commands: [Command],
        after reads: (commands: [Command], replies: [String]) = ([], []),
        on group: Int,
        by client: RESPClient,
        as probe: CoverageProbe
    ) {
        let end = begin(reads.commands + commands, answered: reads.replies, on: group, as: probe)
        client.send(pipeline: [["MULTI"]] + commands + [["EXEC"]]) { [self] replies in
            let reply = replies?.last
            if reply == .null { mark(.durableWatchFailed) }
            end(reply.map { $0.isError ? [$0] : $0.elements })
            proceed(client)
        }
    }

    /// Records the start of a unit, and returns what takes its replies: none after a failed `WATCH`.
    ///
    /// An unexpected error, or a failure of only some commands, is left for the checker to reject.
    private func begin(
        _ commands: [Command],
        answered: [String] = [],
        on group: Int,
        as probe: CoverageProbe
    ) -> ([Reply]?) -> Void {
        // The checker takes equal times as concurrent, but a call follows the reply that prompted it.
        let start = now + 1
        let number = groups[group].checker.begin(commands, at: start)
        return { [self, isFinal = isFinishing && probe == .durableSpanningRead] replies in
            var outcome = CacheUnitChecker.Outcome.unknown
            if let replies, replies.allSatisfy(\.isRejection) {
                outcome = .notExecuted
                if !replies.isEmpty { mark(.durableUnitRejected) }
            } else if let replies, !replies.allSatisfy(\.isUnknownOutcome) {
                outcome = .replies(answered + replies.map(\.text))
                mark(probe)
                if isFinal { groups[group].isReadAtEnd = true }
            } else if replies != nil {
                mark(.durableOutcomeUnknown)
            }
            groups[group].checker.end(number, with: outcome, at: max(now, start))
        }
    }
}
