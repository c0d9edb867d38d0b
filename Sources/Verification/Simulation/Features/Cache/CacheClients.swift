internal import MartletCheckers
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletFormats
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations

/// How a cache key is kept; its raw value is the name of the mode, and the prefix of its keys.
enum CacheMode: String, CaseIterable {
    case volatile
    case writeThrough = "write-through"
    case writeBack = "write-back"
}

/// Redis clients on keys of all modes, and etcd clients on the keyspace behind them.
final class CacheClients: SimulationComponent {
    /// One key, or two that are always written together.
    private struct Target {
        let mode: CacheMode
        /// Indexes into `keys`.
        let keys: Range<Int>
        var isWrittenByEtcd = false
        var isReadAfterFaults = false
    }

    private static let clientCount = 6
    private static let counterKey = CacheMode.writeThrough.rawValue + ":counter"

    /// How long the cache may hide an etcd client's write, with a margin for a slow clock.
    private static let invalidationNanoseconds: UInt64 = 3_200_000_000

    let context: SimulationContext
    /// The modes whose prefixes have been set.
    var modes: Set<CacheMode> = []
    /// Write-back writes that were acknowledged before this time have been flushed or lost.
    var flushedAt: UInt64 = 0
    private(set) var keys: [CacheKeyChecker] = []
    private(set) var activeCount = clientCount
    private let network: ClientNetwork
    private let mayLoseKeys: Bool
    private var random: SeededGenerator
    private var targets: [Target] = []
    private var valueCount = 0
    private var counter = (attempts: Int64(0), results: Set<Int64>())

    init(_ network: ClientNetwork) {
        context = network.context
        self.network = network
        random = SeededGenerator(seed: context.options.seed, subsystem: "cache clients")
        // Without faults nodes stop only as planned, and hand their keys over.
        mayLoseKeys = !context.options.faults.isEmpty || network.cluster.nodes.count == 1
        for mode in CacheMode.allCases {
            for (number, count) in [1, 1, 1, 2].enumerated() {
                let isShared = mode == .writeThrough && number == 0
                targets.append(
                    Target(
                        mode: mode,
                        keys: keys.count..<keys.count + count,
                        isWrittenByEtcd: isShared
                    )
                )
                for _ in 0..<count {
                    let name = "\(mode.rawValue):\(keys.count).\(random.below(1_000))"
                    keys.append(
                        CacheKeyChecker(key: name, isVolatile: mode == .volatile && mayLoseKeys)
                    )
                }
            }
        }
    }

    func start() { for _ in 0..<Self.clientCount { proceed(RESPClient(network)) } }

    /// Allows the write-back keys to lose their writes since `start`.
    ///
    /// A command that writes two keys commits before its reply, so those lose nothing.
    func allowLoss(since start: UInt64) {
        for target in targets where target.mode == .writeBack && target.keys.count == 1 {
            keys[target.keys.lowerBound].allowLoss(during: start...now)
        }
    }

    private func proceed(_ client: RESPClient) {
        schedule(after: random.clientPause(options.clientPause)) { [self] in
            guard !targets.allSatisfy(\.isReadAfterFaults) else { return activeCount -= 1 }
            let index = random.below(targets.count)
            let target = targets[index]
            guard modes.contains(target.mode), client.connect() else { return proceed(client) }
            switch random.below(20) {
            case 0..<7 where !target.isWrittenByEtcd:
                let other = random.pick(targets)
                let joins =
                    other.keys != target.keys && !other.isWrittenByEtcd
                    && modes.contains(other.mode) && random.happens(permille: 300)
                write(joins ? [target, other] : [target], by: client)
            case 0..<3, 7:
                if target.mode != .volatile { useKeyspace(of: target) }
                proceed(client)
            case 8..<10 where target.mode == .writeThrough: increment(by: client)
            default: read(index, by: client)
            }
        }
    }

    /// Passes on the first reply, or nil if the outcome is unknown; nothing if nothing was executed.
    ///
    /// Several commands are a transaction, and must all have the same outcome.
    private func send(
        _ commands: [[String]],
        by client: RESPClient,
        _ completion: @escaping (Reply?) throws -> Void
    ) {
        let isTransaction = commands.count > 1
        client.send(pipeline: isTransaction ? [["MULTI"]] + commands + [["EXEC"]] : commands) {
            [self] in
            proceed(client)
            guard let last = $0?.last else { return try completion(nil) }
            let replies = isTransaction && !last.isError ? last.elements : [last]
            if replies.allSatisfy(\.isUnknownOutcome) { return try completion(nil) }
            if replies.allSatisfy(\.isRejection) { return }
            guard !replies.contains(where: \.isError) else {
                throw Violation(
                    isTransaction ? .cacheAtomicity : .availability,
                    "\(commands) fails with \(last.text)"
                )
            }
            if isTransaction { mark(.cacheTransactionCommitted) }
            try completion(replies.first)
        }
    }

    private func nextValue() -> String {
        valueCount += 1
        return "v\(valueCount)"
    }

    private func write(_ written: [Target], by client: RESPClient) {
        let value = random.happens(permille: 200) ? nil : nextValue()
        let commands = written.map { target -> [String] in
            let names = keys[target.keys].map(\.key)
            guard let value else { return ["DEL"] + names }
            guard names.count == 1 else { return ["MSET"] + names.flatMap { [$0, value] } }
            // The key outlives the run, unless a sweep revokes a lease that is in use.
            return ["SET", names[0], value] + (random.happens(permille: 300) ? ["EX", "3600"] : [])
        }
        send(commands, by: client) { [self, start = now] reply in
            for key in written.flatMap(\.keys) {
                keys[key].recordWrite(value, from: start, to: reply == nil ? nil : now)
            }
        }
    }

    private func read(_ index: Int, by client: RESPClient) {
        let target = targets[index]
        let wanted =
            random.happens(permille: 600) ? Array(target.keys) : [random.pick(Array(target.keys))]
        let command = [wanted.count == 1 ? "GET" : "MGET"] + wanted.map { keys[$0].key }
        send([command], by: client) { [self, start = now, wasFaulty = isFaulty] reply in
            guard let reply else { return }
            let values = (wanted.count == 1 ? [reply] : reply.elements).map { $0.bytes?.text }
            for (key, value) in zip(wanted, values) {
                keys[key].recordRead(value, from: start, to: now)
            }
            if !wasFaulty { targets[index].isReadAfterFaults = true }
            if !values.contains(nil) { mark(target.mode == .volatile ? .cacheHit : .backedKeyRead) }
            let mayDiffer = target.mode == .volatile && mayLoseKeys && values.contains(nil)
            guard mayDiffer || Set(values).count == 1 else {
                throw Violation(.cacheAtomicity, "\(command) returns \(values)")
            }
        }
    }

    private func increment(by client: RESPClient) {
        counter.attempts += 1
        let floor = counter.results.max() ?? 0
        send([["INCR", Self.counterKey]], by: client) { [self] reply in
            guard let result = reply?.integer else { return }
            guard result > floor, result <= counter.attempts,
                counter.results.insert(result).inserted
            else {
                throw Violation(
                    .cacheDurability,
                    "INCR returns \(result) after \(floor), in \(counter.attempts) attempts"
                )
            }
        }
    }

    /// Reads or writes a backed key as an etcd client.
    private func useKeyspace(of target: Target) {
        guard let process = random.pick(network.cluster.nodes).process else { return }
        let client = process.localNode.client(
            as: .anonymous,
            from: SessionPeer(host: "10.0.0.2", isLoopback: false)
        )
        let key = random.pick(Array(target.keys))
        let (name, start) = (ByteSlice(keys[key].key), target.mode == .writeBack ? flushedAt : now)
        guard target.isWrittenByEtcd else {
            return process.tasks.spawn { [self] in
                guard let found = try? await client.keyspace().call(RangeRequest(key: name)) else {
                    return
                }
                keys[key].recordRead(
                    found.kvs.first?.value.text,
                    from: start,
                    to: now,
                    bypassesCache: true
                )
            }
        }
        let value = nextValue()
        var end: UInt64?
        process.tasks.spawn { [self] in
            let response = try? await client.keyspace().call(
                PutRequest(key: name, value: ByteSlice(value))
            )
            if response != nil { end = now + Self.invalidationNanoseconds }
        }
        // The task never continues if its node crashes.
        activeCount += 1
        schedule(after: 500_000_000) { [self] in
            activeCount -= 1
            keys[key].recordWrite(value, from: start, to: end)
        }
    }
}
