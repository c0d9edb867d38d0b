public import MartletBytes
internal import MartletCacheScripts
internal import MartletController
internal import MartletRESPWire

/// Runs a unit at its coordinator until a `Run` is complete, and turns that run's changes into writes (ADR 111).
///
/// Lua cannot wait for another node, so a script that needs something runs again once it has been fetched.
final class Workspace {
    /// What a unit may fetch, and what it may write.
    static let bytesMax = 64 << 20

    /// The keys that a unit may use beside those that it declares.
    ///
    /// The last run goes through them all without yielding its shard. A node that is silent for 1.5 s loses
    /// its partitions, so that has to take much less on a slow machine.
    static let keysMax = 1 << 16
    static let runsMax = 1_024

    /// The `Store.workBytes` of all runs, after which no further one begins.
    private static let totalWorkBytesMax = 8 * Batch.workBytesMax

    /// More declared keys than this are fetched as they are used, since a script may only delete them.
    private static let prefetchedKeysMax = 64

    /// A script that needs more runs probably fails at each key that is missing.
    private static let runsBeforeFetchingAll = 4
    private static let tooLarge = CommandError(
        coordinatorLimit: "the command needs too much data from other nodes or from backed keys"
    )
    private static let tooManyKeys = CommandError(
        coordinatorLimit: "the script uses more than \(keysMax) undeclared keys on several nodes"
    )
    private static let tooManyRuns = CommandError(
        coordinatorLimit: "the script follows a chain of more than \(runsMax) keys on several nodes"
    )

    enum Result {
        case needsReads
        case needsAllKeys
        case writes([Operation])
    }

    /// The replies of the latest run.
    private(set) var replies: [ByteSlice] = []
    private(set) var surcharge = Surcharge.zero

    /// What the unit keeps between its runs, or after the last one.
    private(set) var heldBytes = 0

    /// Checks that the backed keys are as they were when they were copied.
    private(set) var guards: [Operation] = []

    let operations: [Operation]
    private let batch: Batch
    private let context: any CoordinatorContext

    /// The access to the declared keys; nil once the coordinator locks all of the tenant's keys instead.
    private var locks: [CacheKey: Command.Access]?
    private var keys: FetchedKeys
    private var listings = Listings()
    private var inputs: ScriptRunner.Inputs

    /// The time of all runs under the current locks.
    private var now: Int64?
    private var spent = (runs: 0, work: 0)

    init(
        _ operations: [Operation],
        of batch: Batch,
        seed: UInt64,
        in context: any CoordinatorContext
    ) {
        self.operations = operations
        self.batch = batch
        self.context = context
        let uses = operations.flatMap { $0.uses(permittedIn: context) }
        locks = Dictionary(uses.map { ($0.key, $0.access) }) { $0.union($1) }
        keys = FetchedKeys(countMax: Self.keysMax + uses.count, in: context)
        inputs = ScriptRunner.Inputs(seed: seed | 1)
        wantDeclaredKeys(upTo: Self.prefetchedKeysMax)
    }

    var locksAllKeys: Bool { locks == nil }

    var mayWrite: Bool { operations.contains(where: \.isWrite) }

    /// Whether the runs so far may have throttled the tenant, so that starting again would not help.
    var isCostly: Bool { spent.work > Batch.softWorkBytes || heldBytes > Batch.softReplyBytes }

    /// Whether the unit itself, and not a wait for locks or for a node, can have taken seconds.
    var isSlow: Bool { isCostly || spent.runs > Self.runsBeforeFetchingAll }

    /// The operations whose replies the next run needs.
    func wantedReads() -> [Operation] {
        if spent.runs == Self.runsBeforeFetchingAll { wantDeclaredKeys(upTo: .max) }
        heldBytes = keys.heldBytes + listings.heldBytes
        return keys.wantedReads() + listings.wantedReads()
    }

    func run(adding reads: Exchange, now milliseconds: Int64) throws(CommandError) -> Result {
        try add(reads)
        let now = now ?? milliseconds
        self.now = now
        // Any number of units can wait for locks or reads, so none may keep what its script has made.
        let run = Run(with: keys, listings, locks: locks, of: batch.tenant, now: now, in: context)
        var runner = ScriptRunner(
            context.scripts,
            on: run.scratch,
            for: batch.tenant,
            now: now,
            scope: run
        )
        var (output, lengths) = (RESPWriter(batch.version), [Int]())
        runner.inputs = inputs
        run.scratch.execute(operations[...], reply: &output, lengths: &lengths) {
            runner.execute($0, reply: &$1)
        }
        inputs = runner.inputs
        spent = (spent.runs + 1, spent.work + run.scratch.workBytes + run.importWork)
        guard !run.usesDurableKeys else { throw .undeclaredDurableKey }
        guard !run.hasTooManyKeys else { throw Self.tooManyKeys }
        guard !run.isTooLarge else { throw Self.tooLarge }
        // A wrong guess can make a script loop, so only a complete run is held to the limits.
        if run.isComplete, let error = runner.stopReply { throw CommandError(reply: error) }
        guard run.isComplete, !run.exceedsLocks else {
            guard spent.runs <= Self.runsMax else { throw Self.tooManyRuns }
            guard spent.work <= Self.totalWorkBytesMax, keys.heldBytes <= Self.bytesMax else {
                throw runner.stopReply.map(CommandError.init(reply:)) ?? Self.tooLarge
            }
            guard run.exceedsLocks else { return .needsReads }
            forgetReads()
            return .needsAllKeys
        }
        var end = 0
        replies = lengths.map { length in
            end += length
            return output.slice[end - length..<end]
        }
        guard let writes = try run.writes() else { throw Self.tooLarge }
        (guards, surcharge) = (keys.guards, runner.surcharge)
        (keys, listings) = (FetchedKeys(countMax: 0, in: context), Listings())
        heldBytes = writes.reduce(output.count) { $0 + $1.request.byteCount }
        return .writes(writes)
    }

    private func add(_ reads: Exchange) throws(CommandError) {
        for (read, reply) in zip(reads.operations, reads.replies) {
            if let key = read.key {
                guard keys.add(reply.decoded, to: read.command, on: key) else {
                    throw Self.tooLarge
                }
            } else {
                listings.add(reply, in: read.partition)
            }
        }
        heldBytes = keys.heldBytes + listings.heldBytes
        guard heldBytes <= Self.bytesMax else { throw Self.tooLarge }
    }

    /// Prepares for locking all keys, before which any of them may change; what is wanted stays so.
    private func forgetReads() {
        keys = keys.withoutKnowledge()
        wantDeclaredKeys(upTo: Self.prefetchedKeysMax)
        (locks, now, inputs.microseconds) = (nil, nil, [])
    }

    /// Leaves out the keys of a script that declares more than `limit`.
    private func wantDeclaredKeys(upTo limit: Int) {
        for operation in operations where !operation.isScript || operation.keyCount <= limit {
            let command = operation.command
            let need: FetchedKeys.Need =
                command.needsOnlyPresence
                ? .presence : command.signature.target == .compound ? .copy : .copyIfSmall
            for (key, _) in operation.uses(permittedIn: context)
            where keys[key] == nil && key.bytes.count <= CacheKey.bytesMax {
                keys.want(key, need)
            }
        }
    }
}

extension CommandError {
    public init(reply: ByteSlice) { self.init(reply[1..<reply.count - 2].text) }

    /// For a limit that a unit would not meet if one node had all its keys.
    init(coordinatorLimit reason: String) {
        self.init(
            "ERR not executed: \(reason): do less in one call, or give the keys one hash tag "
                + "and declare one of them"
        )
    }
}
