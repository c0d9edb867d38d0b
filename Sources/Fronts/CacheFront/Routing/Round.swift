internal import MartletBytes
internal import MartletCacheScripts
internal import MartletCacheStore
internal import MartletController
internal import MartletModel
internal import MartletRESPWire

/// Consecutive commands of one connection, split into operations that their owners execute together.
///
/// A connection runs one round at a time, and sends nothing more while a batch is under way. The
/// operations on a key therefore keep their order even if some must be sent again to another node.
final class Round {
    /// One operation.
    struct Step {
        let command: Command
        let access: Command.Access
        let partition: Int
        let database: UInt8

        /// All refer to `requests`; a script or compound command has `keys` instead of `key`.
        let request: Range<Int>
        let key: Range<Int>?
        var keys: [(range: Range<Int>, access: Command.Access)] = []

        /// The command that the step belongs to.
        let call: Int
        var reply: ByteSlice?
    }

    /// The arguments of a `partscript`, and one partition of each owner that must execute it.
    typealias ScriptChange = (arguments: [ByteSlice], partitions: [Int])

    /// One command.
    private struct Call {
        let merge: Merge
        let steps: Range<Int>

        /// Executes a command on this node, writes its reply, and returns what the owners must repeat.
        var action: ((inout RESPWriter) -> ScriptChange?)?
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

    /// The database of the commands that are added next.
    var database: UInt8 = 0

    /// The first steps of the units whose scripts have turned out to need a coordinator.
    var stepsNeedingKeys: Set<Int> = []

    /// By their first steps, what units have read in attempts that were rejected.
    var readPartitions: [Int: ReadPartitions] = [:]
    private(set) var hasScripts = false

    /// The steps that stand for all durable prefixes in a listing or flush.
    private(set) var durableListings: [Int: DurableListing.Query] = [:]

    /// What this node loads after a transaction has committed.
    var scriptsToLoad: [Script] = []

    /// Whether the round is a transaction that its watched keys have not stopped.
    private(set) var isCommitted = false

    private(set) var steps: [Step] = []
    private var requests = RESPWriter()
    private var calls: [Call] = []
    private var finishedCalls = 0
    private var argumentBytes = 0

    /// The checks of a transaction's watched keys, which are sent before the other steps.
    private var checks = 0..<0

    /// The replies that have arrived and are not written yet.
    private(set) var replyBytes = 0

    /// Whether a command drops all keys of the tenant, and whether all owners have confirmed one.
    private(set) var hasFlush = false
    private var isFlushed = false

    /// Gets `isFlushed` when the round ends, even if its client has left before the reply.
    var reportFlush: ((Bool) -> Void)?

    init(isTransaction: Bool = false) { self.isTransaction = isTransaction }

    deinit { reportFlush?(isFlushed) }

    /// Reports the flush now, and returns false if the round has sent none.
    func auditFlush() -> Bool { reportFlush.take()?(isFlushed) != nil }

    var bytes: ByteSlice { requests.slice }

    var heldBytes: Int {
        requests.count + replyBytes + argumentBytes + steps.count * MemoryLayout<Step>.stride
    }

    var isFull: Bool {
        let count = max(steps.count, calls.count)
        return isTransaction
            ? count >= Limits.transactionOperations || heldBytes >= Limits.transactionBytes
            : count >= Limits.roundOperations || requests.count >= Limits.roundBytes
    }

    var hasChecks: Bool { !checks.isEmpty }

    var hasReads: Bool { steps.contains { $0.access.contains(.read) } }

    /// Adds a command whose reply is known, and waits only until the owners have repeated `change`.
    func add(reply: ByteSlice, after change: ScriptChange? = nil) {
        calls.append(makeCall(reply: reply, after: change))
    }

    /// Adds a command that changes scripts or the connection, and runs only if the transaction commits.
    func add(
        _ request: Request,
        onCommit action: @escaping (Request, inout RESPWriter) throws(CommandError) -> ScriptChange?
    ) {
        let copy = Request(request.arguments)
        argumentBytes += copy.byteCount + copy.count * MemoryLayout<Range<Int>>.stride
        var call = Call(merge: .ok, steps: steps.count..<steps.count)
        call.action = { reply in
            do throws(CommandError) { return try action(copy, &reply) } catch { reply.error(error) }
            return nil
        }
        calls.append(call)
    }

    private func makeCall(reply: ByteSlice, after change: ScriptChange?) -> Call {
        let first = steps.count
        if let change {
            for partition in change.partitions {
                addStep(.partscript, partition: partition, arguments: change.arguments)
            }
        }
        replyBytes += reply.count
        return Call(merge: .ready(reply), steps: first..<steps.count)
    }

    /// Adds a command on keys whose arity is valid, with the script that it runs.
    func add(_ command: Command, _ request: Request, script: Script?) {
        let first = steps.count
        do throws(CommandError) {
            let merge = try split(command, request, script: script)
            calls.append(Call(merge: merge, steps: first..<steps.count))
        } catch {
            add(reply: RESPWriter.encode { $0.error(error) })
        }
    }

    /// Makes a transaction depend on its connection's watched keys.
    func addChecks(of watched: [CacheKey: Int64]) {
        let first = steps.count
        let selected = database
        defer { database = selected }
        for (key, version) in watched.sorted(by: { $0.key.precedes($1.key) }) {
            database = key.database
            addStep(.checkversion, key: key.bytes, arguments: [ByteSlice(String(version))])
        }
        checks = first..<steps.count
    }

    /// The steps to send next, in order.
    func unansweredSteps() -> [Int] {
        guard !isTransaction else {
            return (Array(checks) + steps.indices.filter { !checks.contains($0) })
                .filter { steps[$0].reply == nil }
        }
        guard finishedCalls < calls.count else { return [] }
        let first = calls[finishedCalls].steps
        guard replyBytes > Limits.heldReplyBytes else {
            return (first.lowerBound..<steps.count).filter { steps[$0].reply == nil }
        }
        let unanswered = first.filter { steps[$0].reply == nil }
        let byteCount = steps[first].reduce(0) { $0 + ($1.reply?.count ?? 0) }
        guard byteCount > Batch.replyBytesMax else { return unanswered }
        fail(unanswered, with: .replyTooLarge)
        return []
    }

    func answer(_ step: Int, with reply: ByteSlice) {
        replyBytes += reply.count
        steps[step].reply = reply
    }

    func fail(_ failed: some Sequence<Int>, with error: CommandError) {
        let reply = RESPWriter.encode { $0.error(error) }
        for step in failed { answer(step, with: reply) }
    }

    /// Writes the replies that are complete and next in turn, and returns whether the round is over.
    func emit(
        into output: inout RESPWriter,
        watched: inout [CacheKey: Int64],
        isVisible: (ByteSlice, _ database: UInt8) -> Bool
    ) -> Bool {
        if isTransaction {
            guard steps.allSatisfy({ $0.reply != nil }) else { return false }
            let verdicts = steps[checks].compactMap(\.reply)
            if let error = verdicts.first(where: \.isErrorReply) {
                output.encoded(error)
                return true
            }
            guard !verdicts.contains(.failedCheck) else {
                output.nullArray()
                return true
            }
            output.array(calls.count)
            (isTransaction, isCommitted) = (false, true)
        }
        while finishedCalls < calls.count {
            if let action = calls[finishedCalls].action {
                var reply = RESPWriter(output.version)
                let change = action(&reply)
                calls[finishedCalls] = makeCall(reply: reply.slice, after: change)
            }
            let call = calls[finishedCalls]
            guard steps[call.steps].allSatisfy({ $0.reply != nil }) else { return false }
            write(call, into: &output, watched: &watched, isVisible: isVisible)
            for step in call.steps {
                replyBytes -= steps[step].reply?.count ?? 0
                steps[step].reply = .empty
            }
            finishedCalls += 1
        }
        return true
    }

    private func write(
        _ call: Call,
        into output: inout RESPWriter,
        watched: inout [CacheKey: Int64],
        isVisible: (ByteSlice, _ database: UInt8) -> Bool
    ) {
        if case .single = call.merge {
            return output.encoded(steps[call.steps.lowerBound].reply ?? .empty)
        }
        let replies = steps[call.steps].compactMap(\.reply)
        if let reply = replies.first(where: \.isErrorReply) {
            let error = CommandError(reply: reply)
            return mayHaveRun(call, despite: error)
                ? output.error(error.partial) : output.encoded(reply)
        }
        guard replies.reduce(0, { $0 + $1.count }) <= Batch.replyBytesMax else {
            return output.error(.replyTooLarge)
        }
        let first = steps[call.steps].first
        if first?.command == .partflush || first?.command == .partclear { isFlushed = true }
        if case .watch = call.merge {
            for (step, reply) in zip(steps[call.steps], replies) {
                let key = step.key.map { CacheKey(bytes[$0].compacted, database: step.database) }
                guard let key, watched[key] == nil else {
                    continue
                }
                watched[key] = reply.decoded.integer ?? 0
            }
        }
        call.merge.write(replies, into: &output) { isVisible($0, first?.database ?? 0) }
    }

    /// Whether a command with a failed step has changed something, or may have.
    private func mayHaveRun(_ call: Call, despite error: CommandError) -> Bool {
        // This node has changed its own scripts.
        if case .ready = call.merge, error.code == .unavailable { return true }
        return call.steps.contains { index in
            let step = steps[index]
            // The durable step comes last, and also succeeds where there is no such prefix.
            guard step.access.contains(.write) || step.command == .partscript,
                durableListings[index] == nil, let reply = step.reply
            else { return false }
            return !reply.isErrorReply || CommandError(reply: reply).isUnknownOutcome
        }
    }

    /// Adds a command's steps, unless it throws.
    private func split(
        _ command: Command,
        _ request: Request,
        script: Script?
    ) throws(CommandError) -> Merge {
        switch command.signature.target {
        case .key:
            let arguments = request.count > 2 ? (2..<request.count).map { request[$0] } : []
            addStep(
                command,
                key: request[1],
                arguments: arguments,
                access: command.access(for: request)
            )
            return .single
        case .keys:
            try request.checkSizes(hasValues: false)
            let (part, merge): (Command, Merge) =
                command == .mget
                ? (.getstring, .array) : command == .watch ? (.keyversion, .watch) : (command, .sum)
            for index in 1..<request.count { addStep(part, key: request[index]) }
            return merge
        case .pairs:
            guard !request.count.isMultiple(of: 2) else { throw .arity(of: command.name) }
            try request.checkSizes(hasValues: true)
            for index in stride(from: 1, to: request.count, by: 2) {
                addStep(.set, key: request[index], arguments: [request[index + 1]])
            }
            return .ok
        case .compound, .script:
            // A script that cannot write takes shared locks, and is repeated after a failure.
            try addWhole(script?.isReadOnly == true ? .evalRO : command, request, script: script)
            return .single
        case .partitions: return try splitByPartition(command, request)
        case .partition, .connection: throw .unknownCommand(request)
        }
    }

    private func splitByPartition(
        _ command: Command,
        _ request: Request
    ) throws(CommandError) -> Merge {
        let all = 0..<CacheOwnership.partitionCount
        switch command {
        case .scan:
            let scan = try ScanPlan(request)
            let isDurable = DurableListing.includes(cursor: scan.cursor)
            for partition in scan.partitions where scan.cursor == 0 || !isDurable {
                addStep(.partscan, partition: partition, arguments: scan.arguments(for: partition))
            }
            if isDurable { addStep(.partscan, listing: .scan(scan.options, cursor: scan.cursor)) }
            return .scan(scan, hasDurableStep: isDurable)
        case .keys:
            let pattern = try ScanOptions.pattern(request[1])
            for partition in all { addStep(.partkeys, partition: partition, arguments: [pattern]) }
            addStep(.partkeys, listing: .keys(pattern))
            return .keys
        case .flushdb, .flushall:
            guard
                request.count == 1
                    || request.count == 2 && ["sync", "async"].contains(request.keyword(1))
            else { throw .syntax }
            let part: Command = command == .flushdb ? .partclear : .partflush
            for partition in all { addStep(part, partition: partition) }
            addStep(part, listing: .clear(isAllDatabases: part == .partflush))
            hasFlush = true
            return .ok
        default:
            let part: Command = command == .dbsize ? .partcount : .partusage
            for partition in all { addStep(part, partition: partition) }
            if command == .dbsize { addStep(part, listing: .count) }
            return command == .dbsize ? .keyCount : .array
        }
    }

    /// A script travels as its source, so that its keys' owner need not have it.
    private func addWhole(
        _ command: Command,
        _ request: Request,
        script: Script?
    ) throws(CommandError) {
        let (uses, start) = (try command.keys(in: request), requests.count)
        var arguments = request.arguments
        if let script {
            (arguments[0], arguments[1], hasScripts) = (command.encodedName, script.source, true)
        }
        requests.array(arguments.count)
        let ranges: [Range<Int>] = arguments.map { argument in
            requests.bulk(argument)
            let end = requests.count - 2
            return end - argument.count..<end
        }
        argumentBytes += uses.count * MemoryLayout<(Range<Int>, Command.Access)>.stride
        steps.append(
            Step(
                command: command,
                access: command.signature.access,
                partition: 0,
                database: database,
                request: start..<requests.count,
                key: nil,
                keys: uses.map { (ranges[$0.index], $0.access) },
                call: calls.count
            )
        )
    }

    private func addStep(_ command: Command, listing: DurableListing.Query) {
        durableListings[steps.count] = listing
        addStep(command, partition: 0)
    }

    private func addStep(_ command: Command, partition: Int, arguments: [ByteSlice] = []) {
        let (request, _) = encode(command, ByteSlice(String(partition)), arguments)
        steps.append(
            Step(
                command: command,
                access: command.signature.access,
                partition: partition,
                database: database,
                request: request,
                key: nil,
                call: calls.count
            )
        )
    }

    private func addStep(
        _ command: Command,
        key: ByteSlice,
        arguments: [ByteSlice] = [],
        access: Command.Access? = nil
    ) {
        let (request, range) = encode(command, key, arguments)
        steps.append(
            Step(
                command: command,
                access: access ?? command.signature.access,
                partition: CacheKey.partition(of: key),
                database: database,
                request: request,
                key: range,
                call: calls.count
            )
        )
    }

    /// Returns where the request and its first argument are.
    private func encode(
        _ command: Command,
        _ first: ByteSlice,
        _ others: [ByteSlice]
    ) -> (request: Range<Int>, first: Range<Int>) {
        let start = requests.count
        requests.array(2 + others.count)
        requests.bulk(command.encodedName)
        requests.bulk(first)
        let end = requests.count - 2
        for argument in others { requests.bulk(argument) }
        return (start..<requests.count, end - first.count..<end)
    }
}
