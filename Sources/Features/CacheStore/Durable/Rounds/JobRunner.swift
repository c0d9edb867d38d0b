internal import MartletController
internal import MartletFormats
internal import MartletModel

/// Executes the jobs of a `PartitionRound`, each unit wholly or not at all.
struct JobRunner {
    /// The writes after which a round starts no further unit.
    private static let softBytes = 1 << 20
    private static let softRows = 4_096

    /// How many times its request a unit may write without using its `Allowance`.
    private static let rowBytesPerRequestByte = 4

    private(set) var transactions: StagedTransactions
    private(set) var move: PartitionMove

    /// Whether any unit has stored a key or an element.
    private(set) var needsRoom = false

    /// What the other units have added, such as expiries and a stream's pending entries.
    private(set) var reserveBytes = 0

    private let keys: DurableKeys
    private let rows: RowSet
    private let scope: DurableScope
    private let scripts: ScriptEngine
    private var formerReplyBytes = 0

    /// The replies of the current job.
    private var reply = RESPWriter()
    private var lengths: [Int] = []
    private var surcharge = Surcharge.zero
    private var allowedBytes = Int.max

    /// Set once a unit of the current job has exceeded `allowedBytes`.
    private var neededBytes: Int?

    init(in keys: DurableKeys, scope: DurableScope, scripts: ScriptEngine) {
        (self.keys, rows, self.scope, self.scripts) = (keys, keys.rows, scope, scripts)
        transactions = StagedTransactions(in: keys)
        move = PartitionMove(in: rows)
    }

    var isFull: Bool {
        rows.byteCount >= Self.softBytes || rows.changeCount >= Self.softRows
            || rows.steps >= RowSet.stepsOnShardMax || scope.endsRound
            || max(keys.workBytes, formerReplyBytes) >= Batch.softWorkBytes
    }

    /// Leaves the failure `needsThread` in the rows if a unit has it.
    mutating func run(_ job: PartitionRound.Job) -> PartitionRound.Progress {
        keys.beginUnit()
        guard let delivery = job.step.delivery else { return execute(job) }
        if let result = delivery.recordedResult(in: rows), rows.failure == nil {
            return .done(result)
        }
        // Without its receipt, nothing tells whether the batch has run.
        if let failure = rows.failure {
            return failure == .needsThread ? .needsThread : .done(.rejected)
        }
        let formerCount = rows.changeCount
        let progress = execute(job)
        guard case .done(var result) = progress,
            delivery.isRepeated || rows.changeCount > formerCount
        else { return progress }
        if result == .rejected { result = Delivery.neverExecuted }
        delivery.record(result, in: rows)
        return .done(result)
    }

    private mutating func execute(_ job: PartitionRound.Job) -> PartitionRound.Progress {
        // The jobs of a round tend to be alike.
        reply = RESPWriter(job.batch.version, capacity: min(reply.count, 4_096))
        (lengths, surcharge) = ([], .zero)
        (allowedBytes, neededBytes) = (job.batch.allowance?.bytes ?? .max, nil)
        lengths.reserveCapacity(job.batch.operations.count)
        let layout = job.batch.rules
        guard !job.step.action.usesKeys || move.admits(layout: layout) else {
            return .done(.rejected)
        }
        (scope.layout, scope.listing.hidden) = (layout, move.hiddenKeys(at: layout))
        var awaited = job.awaited
        switch job.step.action {
        case .execute: executeUnits(of: job)
        case .list(let listing):
            let prepared = transactions.prepared
            awaited = awaited?.filter(prepared.contains) ?? prepared
            if awaited == [] { attempt { $0.list(listing) } }
        case .prepare(let record, let waits):
            let isDone = attempt { $0.prepare(job, as: record) }
            if !isDone, !waits, neededBytes == nil { answer(.conflict) }
        case .commit(let id):
            attempt { $0.answer($0.transactions.commit(id, in: job.step.partition.index)) }
        case .abort(let id): attempt { $0.answer($0.transactions.abort(id)) }
        case .forget(let id):
            attempt {
                $0.transactions.remove(id)
                $0.answer(.absent)
            }
        case .move(let step): attempt { $0.advanceMove(by: step, of: job) }
        }
        formerReplyBytes += reply.count + (neededBytes ?? 0)
        guard lengths.isEmpty else {
            if neededBytes != nil { reply.releaseSpareCapacity() }
            return .done(.replies(lengths: lengths, bytes: reply.slice, surcharge: surcharge))
        }
        if let neededBytes { return .done(.needsMemory(bytes: neededBytes)) }
        guard rows.failure != .needsThread else { return .needsThread }
        return .blocked(job.awaiting(awaited))
    }

    /// Runs one unit, which gets `count` errors if it fails; returns false if it has no replies yet.
    @discardableResult
    private mutating func attempt(count: Int = 1, _ body: (inout JobRunner) -> Void) -> Bool {
        let former = (bytes: reply.count, count: lengths.count, surcharge: surcharge)
        keys.beginUnit()
        body(&self)
        scope.noteChanges()
        guard let failure = rows.failure else { return true }
        reply.truncate(to: former.bytes)
        lengths.removeSubrange(former.count...)
        surcharge = former.surcharge
        guard failure != .needsThread else { return false }
        rows.rollBack()
        guard case .error(let error) = failure else { return false }
        for _ in 0..<count { answer { $0.error(error) } }
        return true
    }

    /// Fails the current unit if it takes more memory than its batch may.
    private mutating func requireAllowance(for bytes: Int) {
        guard bytes > allowedBytes, rows.failure == nil else { return }
        neededBytes = bytes
        rows.fail(.blocked)
    }

    private mutating func executeUnits(of job: PartitionRound.Job) {
        let (operations, shortage) = (job.batch.operations, job.lackOfRoom)
        for count in job.batch.units {
            let positions = lengths.count..<lengths.count + count
            let isDone = attempt(count: count) { runner in
                if count == 1,
                    runner.takeShortcut(operations[positions.lowerBound], mayStore: shortage == nil)
                {
                    return
                }
                runner.execute(operations[positions], of: job)
            }
            guard isDone, !isFull, reply.count < job.batch.replyBytesWanted else { return }
        }
    }

    private mutating func takeShortcut(_ operation: Operation, mayStore: Bool) -> Bool {
        let (start, counts) = (reply.count, keys.ownCounts)
        guard StringShortcuts(keys: keys).execute(operation, mayStore: mayStore, reply: &reply)
        else {
            reply.truncate(to: start)
            return false
        }
        lengths.append(reply.count - start)
        requireAllowance(for: reply.count - start)
        if neededBytes != nil { keys.ownCounts = counts }
        needsRoom = needsRoom || operation.command == .set
        return true
    }

    private mutating func execute(_ unit: ArraySlice<Operation>, of job: PartitionRound.Job) {
        let (start, counts) = (reply.count, keys.counts)
        defer { if rows.failure != nil { keys.counts = counts } }
        // A read that spans partitions asks for versions in the unit of its commands.
        scope.registers = unit.count == 1 && job.batch.isFinalized
        keys.store.isPinned = job.lackOfRoom != nil
        var executor = Executor(
            for: job.batch,
            on: keys.store,
            in: scope,
            scripts: scripts,
            now: keys.now
        )
        executor.execute(unit, reply: &reply, lengths: &lengths)
        keys.save()
        if let refusal = executor.refusal { rows.fail(.error(refusal)) }
        if reply.count - start + rows.byteCountOfUnit > allowedBytes {
            let carried = unit.reduce(0) { $0 + $1.request.byteCount } * Self.rowBytesPerRequestByte
            requireAllowance(for: reply.count - start + max(0, rows.byteCountOfUnit - carried))
        }
        guard rows.unitNeedsRoom else {
            let added = rows.reserveBytesOfUnit
            if added > 0, job.lacksReserve, let error = job.shortage { rows.fail(.error(error)) }
            if rows.failure == nil { reserveBytes += added }
            return surcharge.add(executor.surcharge)
        }
        if let error = job.lackOfRoom { rows.fail(.error(error)) }
        needsRoom = needsRoom || rows.failure == nil
        surcharge.add(executor.surcharge.covering(storedBytes: rows.valueBytesOfUnit, by: unit))
    }

    private mutating func prepare(_ job: PartitionRound.Job, as record: StagedTransaction) {
        execute(job.batch.operations[...], of: job)
        guard rows.failure == nil else { return }
        let replies = BatchResult.replies(lengths: lengths, bytes: reply.slice).separateReplies
        let isStopped = zip(job.batch.operations, replies).contains {
            $0.command == .checkversion && $1 != .passedCheck
        }
        if !isStopped { transactions.prepare(record) }
        (reply, lengths) = (RESPWriter(reply.version), [])
        answer(isStopped ? .absent : .prepared)
        for bytes in replies { answer { $0.encoded(bytes) } }
    }

    private mutating func list(_ listing: DurableStep.Listing) {
        var page = (keys: [ByteSlice](), examined: 0, next: listing.positions.upperBound)
        switch listing.kind {
        case .scan: page = scope.listing.scan(listing)
        case .count: page.examined = scope.listing.count(at: listing.positions)
        case .clear: page.next = scope.listing.clearPage(of: listing.positions)
        }
        answer {
            $0.array(3)
            $0.integer(Int64(page.next))
            $0.integer(page.examined)
            $0.bulks(page.keys)
        }
        requireAllowance(for: reply.count)
    }

    private mutating func advanceMove(by step: ByteSlice, of job: PartitionRound.Job) {
        let result = move.run(
            step,
            layout: job.batch.rules,
            hasPrepared: !transactions.prepared.isEmpty,
            shortage: job.shortage
        )
        needsRoom = needsRoom || move.needsRoom
        scope.mayHaveWatches = true
        answer { $0.bulk(result) }
    }

    private mutating func answer(_ status: TransactionStatus) {
        answer { $0.integer(status.rawValue) }
    }

    private mutating func answer(_ write: (inout RESPWriter) -> Void) {
        let start = reply.count
        write(&reply)
        lengths.append(reply.count - start)
    }
}

extension PartitionRound.Job {
    /// The reply to a unit that needs room, unless there is some.
    fileprivate var lackOfRoom: CommandError? { step.isOverQuota ? .storageQuota : shortage }
}

extension CommandError {
    public static let storageQuota = CommandError("OOM the tenant's storage quota is used up")
}
