internal import MartletCacheStore
internal import MartletController
internal import MartletFormats
internal import MartletModel

/// Consecutive commands of one connection, which their homes execute together, or one transaction.
///
/// A connection runs one round at a time, and sends nothing more while a batch is under way. Its
/// commands therefore keep their order even if some must be sent again to another node.
final class Round {
    struct Call {
        /// Nil for a command that this node answers.
        var operation: Operation?
        var reply: ByteSlice?

        /// Makes the client's reply from that of the operation.
        var finish: ((ByteSlice) -> ByteSlice)?

        /// Replaces the call when its transaction has committed.
        var action: (() -> Call)?
        var blocking: BlockingCall?

        /// Whether the next call belongs to the same `WATCH`.
        var isContinued = false

        /// Whether the call needs nothing more from a home.
        var isAnswered: Bool { reply != nil || operation == nil }
    }

    enum Phase {
        case collecting
        case ready
        case waiting(batches: Int)
    }

    /// Whether the commands are those between `MULTI` and `EXEC`, and have yet to be committed.
    private(set) var isTransaction: Bool
    var phase = Phase.collecting

    /// When the round gives up unless a reply arrives; nil until it first has to wait.
    var deadline: Instant?

    /// Whether a batch was rejected, so that the next attempt should wait a moment.
    var wasRejected = false

    /// The allowance that a home has asked for; zero if none has.
    var neededBytes = 0

    /// The first call of the batch that has asked.
    var askingCall = 0

    /// What is reserved for the batches that are under way.
    var transitBytes = 0

    /// The database of the commands that are added next.
    var database: UInt8 = 0

    /// What this node loads after a transaction has committed.
    var scriptsToLoad: [Script] = []

    /// Whether the round is a transaction that its watched keys have not stopped.
    private(set) var isCommitted = false
    private(set) var calls: [Call] = []
    private var finishedCount = 0
    private(set) var requestBytes = 0

    /// The calls at the start of a transaction that decide whether it commits.
    private var checkCount = 0

    /// The first error among the calls of the current `WATCH`.
    private var watchError: ByteSlice?

    /// The replies that have arrived and are not written yet.
    private var replyBytes = 0

    /// Whether a command drops all keys of the tenant, and whether all homes have confirmed one.
    private(set) var hasFlush = false
    private var isFlushed = false

    /// Gets `isFlushed` when the round ends, even if its client has left before the reply.
    var reportFlush: ((Bool) -> Void)?

    init(isTransaction: Bool = false) { self.isTransaction = isTransaction }

    deinit { reportFlush?(isFlushed) }

    /// Reports the flush now, and returns false if the round has sent none.
    func auditFlush() -> Bool { reportFlush.take()?(isFlushed) != nil }

    var heldBytes: Int {
        requestBytes + replyBytes + transitBytes
            + calls.count * (MemoryLayout<Call>.stride + Limits.operationBytes)
    }

    var isFull: Bool {
        isTransaction
            ? calls.count >= Limits.transactionOperations
                || requestBytes + replyBytes >= Limits.transactionBytes
            : calls.count >= Limits.roundOperations || requestBytes >= Limits.roundBytes
    }

    var hasReads: Bool {
        calls.contains { $0.operation?.command.signature.access.contains(.read) == true }
    }

    /// The blocking command that is next in turn.
    var blocking: BlockingCall? {
        finishedCount < calls.count ? calls[finishedCount].blocking : nil
    }

    /// `byteCount` is what the call's closures hold.
    func add(_ call: consuming Call, byteCount: Int = 0) {
        let operation = call.operation
        replyBytes += call.reply?.count ?? 0
        requestBytes += byteCount
        calls.append(call)
        guard let operation else { return }
        requestBytes +=
            operation.request.byteCount + Limits.argumentBytes
            * (operation.request.count + 3 * operation.keyCount)
        if operation.command == .flushdb || operation.command == .flushall { hasFlush = true }
    }

    func add(reply: ByteSlice) { add(Call(reply: reply)) }

    /// Adds a command that changes scripts or the connection, and runs only if the transaction commits.
    func add(_ request: Request, onCommit action: @escaping (Request) -> Call) {
        let copy = request.compacted
        add(
            Call(action: { action(copy) }),
            byteCount: copy.byteCount + Limits.argumentBytes * copy.count
        )
    }

    /// Makes a transaction depend on its connection's watched keys.
    ///
    /// A `PING` cannot fail, so its error tells that the home has refused the whole unit.
    func addChecks(of watched: [CacheKey: Int64]) {
        var checks = watched.sorted { $0.key.precedes($1.key) }.map {
            Call(operation: Operation(.checkversion, $0.key, ByteSlice(String($0.value))))
        }
        if !checks.isEmpty || calls.contains(where: { $0.operation != nil }) {
            checks.insert(Call(operation: Operation(.ping)), at: 0)
        }
        calls.insert(contentsOf: checks, at: 0)
        checkCount = checks.count
    }

    /// The calls to send next, in order.
    func unansweredCalls() -> [Int] {
        let end =
            replyBytes > Limits.heldReplyBytes && !isTransaction ? finishedCount + 1 : calls.count
        var indices = Array(finishedCount..<min(end, calls.count))
        indices.removeAll { calls[$0].isAnswered }
        return indices
    }

    /// What is sent for a call.
    func attempt(at index: Int) -> Operation? {
        if let blocking = calls[index].blocking { blocking.attempt } else { calls[index].operation }
    }

    func answer(_ index: Int, with reply: ByteSlice) {
        let reply = calls[index].finish?(reply) ?? reply
        replyBytes += reply.count
        calls[index].reply = reply
    }

    func fail(_ failed: some Sequence<Int>, with error: CommandError) {
        let reply = RESPWriter.encode { $0.error(error) }
        for index in failed { answer(index, with: reply) }
    }

    /// Writes the replies that are complete and next in turn, and returns whether the round is over.
    func emit(into output: inout RESPWriter, watched: inout WatchedKeys) -> Bool {
        if isTransaction {
            guard calls.allSatisfy(\.isAnswered) else { return false }
            let verdicts = calls[..<checkCount].compactMap(\.reply)
            if let error = verdicts.first(where: \.isErrorReply) {
                output.encoded(error)
                return true
            }
            guard !verdicts.dropFirst().contains(.failedCheck) else {
                output.nullArray()
                return true
            }
            output.array(calls.count - checkCount)
            (isTransaction, isCommitted, finishedCount) = (false, true, checkCount)
        }
        while finishedCount < calls.count {
            if let action = calls[finishedCount].action {
                calls[finishedCount] = action()
                replyBytes += calls[finishedCount].reply?.count ?? 0
            }
            guard let reply = calls[finishedCount].reply.take() else { return false }
            replyBytes -= reply.count
            write(reply, of: calls[finishedCount], into: &output, watched: &watched)
            finishedCount += 1
        }
        return true
    }

    private func write(
        _ reply: ByteSlice,
        of call: borrowing Call,
        into output: inout RESPWriter,
        watched: inout WatchedKeys
    ) {
        let command = call.operation?.command
        if command == .flushdb || command == .flushall, !reply.isErrorReply { isFlushed = true }
        guard command == .keyversion, let key = call.operation?.key else {
            return output.encoded(reply)
        }
        if let version = reply.decoded.integer {
            watched.add(key, at: version)
        } else {
            watchError = watchError ?? reply
        }
        guard !call.isContinued else { return }
        if let error = watchError.take() { output.encoded(error) } else { output.ok() }
    }
}
