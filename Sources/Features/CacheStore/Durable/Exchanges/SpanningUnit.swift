internal import MartletController
internal import MartletFormats
public import MartletModel

/// Executes a unit whose operations are in several partitions of a prefix, atomically.
///
/// One that only reads first tries without locks: it reads the keys with their versions, and checks that none
/// has changed. Any other is a two-phase commit. The first partition prepares before the others, so one that
/// finds no record there knows that the transaction will never commit.
public final class SpanningUnit: PartitionExchange {
    private struct Part {
        let partition: DurablePartition

        /// The positions of its operations in the unit.
        let positions: [Int]
    }

    private enum Phase {
        case starting
        case reading
        case validating

        /// The parts in `asked` are preparing, and those before them are prepared.
        case preparing(asked: Range<Int>)

        /// Without a `failure`, the unit commits or prepares again.
        case settling(Settlement, commits: Bool, failure: UnitOutcome?)
    }

    /// Well below what a slow and busy machine prepares.
    private static let operationsPerSecond = 5_000
    private static let bytesPerSecond = 4 << 20
    private static let secondsMin = 2

    /// The most time for a unit that has run out of it once.
    private static let retrySecondsMax: UInt64 = 60

    public private(set) var outcome: UnitOutcome?
    public private(set) var surcharge = Surcharge.zero

    private let operations: [Operation]
    private let template: Batch
    private let parts: [Part]
    private var id: LockID
    private var phase = Phase.starting
    private var replies: [ByteSlice]

    /// Set after a conflict; partitions then prepare one at a time, and wait for locks without a deadlock.
    private var isOrdered = false

    /// When the primary was last prepared, which starts the unit's time.
    private var preparedAt = Instant.zero

    /// The time of the second attempt, because a short request can take long on large collections.
    private var retrySeconds: UInt8?

    /// Takes a batch of one unit for any partition of the prefix; an operation without keys runs in that one.
    public init(_ unit: [Operation], of batch: Batch, in prefix: DurablePrefix, id: LockID) {
        (operations, template, self.id) = (unit, batch, id)
        replies = Array(repeating: .empty, count: unit.count)
        let positions = Dictionary(grouping: unit.indices) { position in
            unit[position].keys.first.map { prefix.index(ofSlot: HashSlot.of($0.bytes)) }
                ?? batch.durable?.partition.index ?? 0
        }
        parts = positions.sorted { $0.key < $1.key }.map {
            Part(partition: prefix.partition($0.key), positions: $0.value)
        }
    }

    public func advance(with results: [BatchResult], at now: Instant) -> [Batch] {
        switch phase {
        case .starting:
            guard !operations.contains(where: { $0.isWrite || $0.isScript }) else {
                return prepare(from: 0)
            }
            phase = .reading
            return parts.map { part in
                let versions = keys(of: part).map { Operation(.keyversion, $0) }
                return batch(.execute, versions + part.positions.map { operations[$0] }, to: part)
            }
        case .reading: return validate(results.map(\.separateReplies))
        case .validating:
            let verdicts = results.map(\.separateReplies)
            guard !verdicts.contains([]) else { return finish(.rejected) }
            let isUnchanged = verdicts.joined().allSatisfy { $0 == .passedCheck }
            return isUnchanged ? finish(completed) : prepare(from: 0)
        case .preparing(let asked): return conclude(asked, with: results, at: now)
        case .settling(let settlement, let commits, let failure):
            let batches = settlement.advance(with: results, at: now)
            if commits {
                outcome = outcome ?? settlement.outcome.map { $0 == .replies([]) ? completed : $0 }
            }
            guard batches.isEmpty, !commits else { return batches }
            if let failure { return finish(failure) }
            (isOrdered, id) = (true, LockID(coordinator: id.coordinator, number: id.number &+ 1))
            return prepare(from: 0)
        }
    }

    /// The time that the unit gets to commit, for which its keys stay locked if this node fails.
    private var seconds: UInt8 {
        let extra =
            operations.count / Self.operationsPerSecond + template.byteCount / Self.bytesPerSecond
        return retrySeconds ?? UInt8(clamping: Self.secondsMin + extra)
    }

    /// Whether the primary has probably given up, so that the unit prepares again with more time; true only once.
    private func extendsTime(at now: Instant) -> Bool {
        // The primary's time began earlier, and the commit has yet to reach it.
        let taken = (max(now, preparedAt).number - preparedAt.number + 250_000_000) / 1_000_000_000
        guard retrySeconds == nil, taken >= seconds else { return false }
        // The second attempt prepares one partition at a time.
        let needed = (taken + 1) * UInt64(parts.count)
        retrySeconds = max(seconds, UInt8(min(needed, Self.retrySecondsMax)))
        return true
    }

    private var completed: UnitOutcome {
        let isTooLarge = replies.reduce(0) { $0 + $1.count } > Batch.replyBytesMax
        return isTooLarge ? .failed(.replyTooLarge) : .replies(replies)
    }

    private func keys(of part: Part) -> [CacheKey] {
        KeySet(part.positions.flatMap { operations[$0].keys }).keys
    }

    private func validate(_ answers: [[ByteSlice]]) -> [Batch] {
        guard !answers.contains([]) else { return finish(.rejected) }
        var batches: [Batch] = []
        for (part, answer) in zip(parts, answers) {
            let versions = answer.dropLast(part.positions.count)
            if let error = versions.first(where: \.isErrorReply) {
                return finish(.failed(CommandError(reply: error)))
            }
            record(answer.dropFirst(versions.count), of: part)
            let checks = zip(keys(of: part), versions).map {
                Operation(.checkversion, $0, ByteSlice(String($1.decoded.integer ?? 0)))
            }
            batches.append(batch(.execute, checks, to: part))
        }
        phase = .validating
        return batches
    }

    private func prepare(from first: Int) -> [Batch] {
        let asked = first..<(first == 0 || isOrdered ? first + 1 : parts.count)
        if first == 0 { surcharge = .zero }
        phase = .preparing(asked: asked)
        let record = StagedTransaction(id, among: parts.map(\.partition.index), seconds: seconds)
        let action = DurableStep.Action.prepare(record, waits: first == 0 || isOrdered)
        return parts[asked].map { batch(action, $0.positions.map { operations[$0] }, to: $0) }
    }

    private func conclude(
        _ asked: Range<Int>,
        with results: [BatchResult],
        at now: Instant
    ) -> [Batch] {
        var (failure, isPrepared) = (UnitOutcome?.none, true)
        var staged = parts[..<asked.lowerBound].map(\.partition)
        for (part, result) in zip(parts[asked], results) {
            let (status, answer) = (TransactionStatus(result), result.separateReplies)
            isPrepared = isPrepared && status == .prepared
            if status == .prepared || result == .unknown { staged.append(part.partition) }
            surcharge.add(result.surcharge)
            switch status {
            case .prepared: record(answer.dropFirst(), of: part)
            case .absent: failure = .replies(operations.map { _ in .failedCheck })
            case .conflict, .committed: continue
            case nil:
                failure =
                    failure ?? answer.first.map { .failed(CommandError(reply: $0)) } ?? .rejected
            }
        }
        if asked.lowerBound == 0 { preparedAt = now }
        if isPrepared, asked.upperBound < parts.count { return prepare(from: asked.upperBound) }
        if isPrepared, case .failed = completed { (failure, isPrepared) = (completed, false) }
        if isPrepared, extendsTime(at: now) { isPrepared = false }
        // Only this unit can commit, so its caller need not wait for the abort.
        outcome = failure
        guard !staged.isEmpty else { return finish(failure ?? .rejected) }
        let settlement = Settlement(id, among: staged, of: template.tenant, commits: isPrepared)
        phase = .settling(settlement, commits: isPrepared, failure: failure)
        return settlement.advance(with: [], at: now)
    }

    private func record(_ answer: ArraySlice<ByteSlice>, of part: Part) {
        for (position, reply) in zip(part.positions, answer) { replies[position] = reply }
    }

    private func finish(_ outcome: UnitOutcome) -> [Batch] {
        self.outcome = outcome
        return []
    }

    private func batch(_ action: DurableStep.Action, _ unit: [Operation], to part: Part) -> Batch {
        var batch = template
        (batch.units, batch.operations) = ([unit.count], unit)
        batch.durable?.partition = part.partition
        batch.durable?.action = action
        return batch
    }
}
