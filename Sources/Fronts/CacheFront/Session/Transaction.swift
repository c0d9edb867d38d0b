internal import MartletCacheStore
internal import MartletFormats

/// A connection's watched keys, and the commands that it has queued since `MULTI`.
struct Transaction {
    private enum State {
        case none
        case queuing(Round)

        /// A command was rejected, so `EXEC` will fail.
        case failed
    }

    /// The version of each key when it was first watched.
    var watched: [CacheKey: Int64] = [:]
    var scripts = QueuedScripts()
    private var state = State.none

    var isOpen: Bool { if case .none = state { false } else { true } }

    /// Nil outside a transaction, and in one that has failed.
    var queue: Round? { if case .queuing(let round) = state { round } else { nil } }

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
        round.addChecks(of: watched)
        round.scriptsToLoad = scripts.evaluated
        return round
    }
}
