internal import MartletClientCore
internal import MartletFormats
internal import MartletModel
public import MartletResources

/// What `INFO` says about a source.
struct RedisSourceState {
    let history: String
    let offset: Int64
    let keyCount: Int64

    /// Changes with every write and save, but unlike the offset not with pings and expiries.
    private let activity: [String?]

    init(_ connection: RedisConnection) async throws {
        var fields: [Substring: Substring] = [:]
        for line in try await connection.call([["INFO"]])[0].bytes?.text.split(
            whereSeparator: \.isNewline
        ) ?? [] {
            let name: Substring = line.prefix { $0 != ":" }
            fields[name] = line.dropFirst(name.count + 1)
        }
        guard fields["cluster_enabled"] != "1", let history = fields["master_replid"],
            let offset = fields["master_repl_offset"].flatMap({ Int64($0) })
        else {
            throw MirrorError.blocked(
                "the source is not a standalone Redis or Valkey; of a cluster, import each shard's file"
            )
        }
        (self.history, self.offset) = (String(history), offset)
        activity = ["rdb_changes_since_last_save", "rdb_last_save_time"].map {
            fields[$0].map(String.init)
        }
        keyCount =
            fields.values.filter { $0.hasPrefix("keys=") }.compactMap {
                Int64($0.dropFirst(5).prefix(while: \.isNumber))
            }.saturatingSum
    }

    func mayHaveWrites(since earlier: RedisSourceState) -> Bool {
        history != earlier.history || offset != earlier.offset && activity != earlier.activity
    }
}

/// How the copy of a Redis server compares with it.
public struct RedisMirrorReport {
    /// How long the source must have had no write, while the mirror catches up.
    private static let quietTime: Duration = .seconds(1)

    private let source: RedisPort?
    private let target: RedisPort
    private let before: RedisSourceState?

    /// `pending` if there is no copy, `mirrored`, `incomplete`, or `promoted` during a promotion.
    public let state: String
    public let keyCount: Int64

    /// Bytes of the source's stream that were not applied; nil if that is unknown.
    public private(set) var lag: Int64?

    /// The risks of promoting the copy now.
    public private(set) var plan = LossPlan("promote the copy of Redis")

    public var hasCopy: Bool { state != "pending" }
    public var isCaughtUp: Bool {
        state == "mirrored" && lag != nil && !differs && plan.unaccepted.isEmpty
    }

    /// Whether the keys differ, which only a promotion can accept.
    private var differs: Bool = false

    /// Without a source, nothing is compared.
    public init(source: RedisPort?, target: RedisPort, accepting risks: [String]) async throws {
        (self.source, self.target) = (source, target)
        var primary: RedisConnection?
        if let source { primary = try await RedisConnection(source) }
        var states: [RedisSourceState] = []
        if let primary {
            states.append(try await RedisSourceState(primary))
            await pause(Self.quietTime)
        }
        let copy = try await RedisCopy(target)
        (before, state) = (states.first, copy.checkpoint?.state.rawValue ?? "pending")
        keyCount = try await copy.keyCount()
        guard let checkpoint = copy.checkpoint, checkpoint.state != .promoted else { return }
        let wait =
            "stop the source's clients, and wait with 'martlet mirror status --redis --wait 60'"
        if checkpoint.state == .incomplete {
            plan.add(
                .loss,
                "incomplete-copy",
                "the copy is incomplete",
                fix: "let the mirror finish"
            )
        }
        guard let source, let primary, let before else {
            plan.addFailover(because: "no source was given")
            return
        }
        let after = try await RedisSourceState(primary)
        if checkpoint.state == .mirrored, checkpoint.history == after.history {
            lag =
                checkpoint.offset >= before.offset && !after.mayHaveWrites(since: before)
                ? 0 : max(0, after.offset - checkpoint.offset)
        }
        if lag != 0 {
            let cause: String =
                lag.map { "the copy is \($0) bytes behind the source" }
                ?? "the copy does not follow this source now"
            plan.add(.loss, "uncopied-data", cause, fix: wait)
        } else if after.mayHaveWrites(since: before) {
            plan.add(.loss, "uncopied-data", "the source still takes writes", fix: wait)
        } else if after.offset == before.offset, after.keyCount != keyCount {
            plan.add(
                .loss,
                "differing-copy",
                "the source has \(after.keyCount) keys, and the copy \(keyCount)",
                fix: "keep other clients off the target, flush it, and mirror again"
            )
        }
        differs = !plan.risks.isEmpty
        try await plan.addOmissions(from: source, to: target, accepting: risks)
    }

    /// Returns whether the source may have taken writes since the report was made.
    public func promote() async throws -> Bool {
        try await RedisCopy(target).promote(acceptsIncomplete: state == "incomplete")
        guard let source, let before else { return false }
        return (try? await RedisSourceState(RedisConnection(source)))?.mayHaveWrites(since: before)
            ?? true
    }
}
