internal import MartletCacheStore
internal import MartletFormats
internal import MartletModel

/// The version of each key when its connection first watched it.
struct WatchedKeys {
    /// A key's memory beside its name.
    private static let entryBytes = 128

    private(set) var versions: [CacheKey: Int64] = [:]
    private(set) var heldBytes = 0

    mutating func add(_ key: CacheKey, at version: Int64) {
        guard versions[key] == nil else { return }
        let own = CacheKey(key.bytes.compacted, partition: key.partition, database: key.database)
        versions[own] = version
        heldBytes += Self.entryBytes + key.bytes.count
    }
}

/// A connection's watched keys, and the commands that it has queued since `MULTI`.
struct Transaction {
    private enum State {
        case none
        case queuing(Round)

        /// A command was rejected, so `EXEC` will fail.
        case failed
    }

    var watched = WatchedKeys()
    var scripts = QueuedScripts()
    private var state = State.none

    var isOpen: Bool { if case .none = state { false } else { true } }

    /// Nil outside a transaction, and in one that has failed.
    var queue: Round? { if case .queuing(let round) = state { round } else { nil } }

    var heldBytes: Int { watched.heldBytes + (queue?.heldBytes ?? 0) }

    mutating func begin(in database: UInt8) throws(CommandError) {
        guard !isOpen else {
            throw CommandError("ERR Command 'multi' not allowed inside a transaction")
        }
        let round = Round(isTransaction: true)
        round.database = database
        state = .queuing(round)
    }

    mutating func fail() { if isOpen { state = .failed } }

    mutating func discard() throws(CommandError) {
        guard isOpen else { throw CommandError("ERR DISCARD without MULTI") }
        self = Transaction()
    }

    /// Ends the transaction, and returns the round that executes it.
    mutating func commit() throws(CommandError) -> Round {
        guard isOpen else { throw CommandError("ERR EXEC without MULTI") }
        defer { self = Transaction() }
        guard let round = queue else {
            throw CommandError("EXECABORT Transaction discarded because of previous errors.")
        }
        round.addChecks(of: watched.versions)
        round.scriptsToLoad = scripts.evaluated
        return round
    }
}
