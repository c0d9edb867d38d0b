import MartletController
import MartletFormats
import MartletKeyspace
import MartletModel
import Testing

@testable import MartletCacheStore

/// The partitions of a prefix that covers all keys; each round is committed at once.
final class DurablePartitions {
    let prefix: DurablePrefix
    var keyspaces: [Keyspace]
    var now: Int64 = 1_000
    var audience: Audience?

    /// The nanoseconds that slow batches have added to the time of exchanges.
    var delay: UInt64 = 0
    private(set) var records: [[StagedTransaction]]

    /// The rows that the last round has set or deleted.
    private(set) var writtenRows = 0
    private(set) var writtenBytes = 0

    /// Among the rows that any round has written.
    private(set) var longestKeyBytes = 0
    private(set) var counts: [KeyCounts] = []
    private var memories: [PartitionRound.Memory?]
    private let scripts = ScriptEngine()
    private var lastNumber: UInt64 = 0

    init(count: Int = 1) {
        prefix = DurablePrefix(.empty, id: 7, partitionCount: count)
        keyspaces = Array(repeating: Keyspace(), count: count)
        memories = Array(repeating: nil, count: count)
        records = Array(repeating: [], count: count)
    }

    var rowCount: Int { keyspaces.reduce(0) { $0 + $1.keyCount } }

    /// Returns a result for each batch that fits the round; one that is blocked counts as rejected.
    func round(
        _ batches: [Batch],
        in index: Int,
        sweeps: Bool = false,
        expiredReceipts: Revision? = nil
    ) throws -> [BatchResult] {
        var round = PartitionRound(
            after: memories[index],
            of: .default,
            scripts: scripts,
            now: now,
            seed: 1
        )
        round.jobs = try batches.map { sent in
            var writer = ByteWriter()
            sent.write(to: &writer)
            var reader = ByteReader(writer.slice)
            return try #require(PartitionRound.Job(Batch(from: &reader)))
        }
        (round.sweeps, round.expiredReceipts, round.audience) = (sweeps, expiredReceipts, audience)
        let outcome = try #require(round.run(on: keyspaces[index], mayTakeLong: true))
        writtenRows = outcome.writes.changes.count
        writtenBytes = outcome.writes.changes.reduce(0) {
            $0 + $1.key.count + ($1.value?.count ?? 0)
        }
        longestKeyBytes = outcome.writes.changes.reduce(longestKeyBytes) { max($0, $1.key.count) }
        if writtenRows > 0 {
            let writes = try RowCodec.decode(RowCodec.encode(outcome.writes), needsRoom: true)
            _ = try keyspaces[index].apply(.writeRows(writes), at: .zero).get()
        }
        counts.append(outcome.counts)
        (memories[index], records[index]) = (outcome.memory, outcome.transactions)
        return outcome.jobs.map { if case .done(let result) = $0 { result } else { .rejected } }
    }

    /// Has new leaders take over.
    func elect() { memories = memories.map { _ in nil } }

    func execute(_ batch: Batch) throws -> BatchResult {
        try round([batch], in: #require(batch.durable).partition.index)[0]
    }

    /// One unit, for the partition of its first key.
    func batch(_ requests: [[String]]) throws -> Batch {
        let operations = try requests.map { words in
            let request = Request(words.map { ByteSlice($0) })
            return try Operation(#require(Command(request)), request, database: 0)
        }
        let first = operations.lazy.flatMap(\.keys).first
        let index = prefix.index(ofSlot: HashSlot.of(first?.bytes ?? .empty))
        var batch = Batch(.execute, in: prefix.partition(index), of: .default)
        (batch.units, batch.operations) = ([requests.count], operations)
        batch.reach = Reach(under: [.empty], spansSlots: prefix.partitionCount == 1)
        return batch
    }

    func batch(_ lines: String...) throws -> Batch { try batch(lines.map(\.words)) }

    /// Nil if a key is locked.
    @discardableResult
    func run(_ line: String) throws -> Reply? {
        try execute(batch(line)).separateReplies.first?.decoded
    }

    func spanning(_ lines: [String]) throws -> SpanningUnit {
        let batch = try batch(lines.map(\.words))
        lastNumber += 16
        let id = LockID(coordinator: NodeID(1), number: lastNumber)
        return SpanningUnit(batch.operations, of: batch, in: prefix, id: id)
    }

    /// `deliver` gets the number of each batch, and returns nil to stop the exchange.
    @discardableResult
    func drive(
        _ exchange: any PartitionExchange,
        deliver: ((Int, Batch) throws -> BatchResult?)? = nil
    ) throws -> UnitOutcome? {
        var (results, count) = ([BatchResult](), 0)
        for step in 0..<UInt64(1_000) {
            let now = Instant.zero + (delay + step * 50_000_000)
            let batches = exchange.advance(with: results, at: now)
            guard !batches.isEmpty else { break }
            results = []
            for batch in batches {
                guard let result = try deliver.map({ try $0(count, batch) }) ?? execute(batch)
                else {
                    return exchange.outcome
                }
                results.append(result)
                count += 1
            }
        }
        return exchange.outcome
    }

    /// Runs commands as separate jobs of a round that only reads, on the shard.
    func read(_ lines: String...) throws -> [PartitionRound.Progress] {
        var round = PartitionRound(after: nil, of: .default, scripts: scripts, now: now, seed: 1)
        round.jobs = try lines.map { try #require(PartitionRound.Job(batch($0))) }
        round.isReadOnly = true
        let outcome = try #require(round.run(on: keyspaces[0], mayTakeLong: false))
        #expect(outcome.writes.changes.isEmpty)
        return outcome.jobs
    }

    /// Leaves the values of more than 128 bytes only in files, which no round can read.
    func evictValues() {
        let layout = ValueLayout(history: HistoryID(seed: 1), inlineBytesMax: 128)
        _ = keyspaces[0].apply(.useValueFiles(layout), at: .zero)
        let end = ChangePosition(revision: keyspaces[0].revision.next)
        _ = keyspaces[0].evictOldest(
            of: layout.history,
            before: end,
            byteCount: .max,
            stepsMax: .max
        )
    }

    /// Does what the leaders do over time.
    func settle() throws {
        for index in keyspaces.indices.reversed() {
            for record in records[index] {
                try drive(Settlement(of: record, in: prefix.partition(index), of: .default))
            }
        }
        for index in keyspaces.indices {
            for _ in 0..<1_000
            where memories[index]?.needsSweep(at: now, revision: keyspaces[index].revision) != false
            {
                _ = try round([], in: index, sweeps: true)
            }
        }
    }
}

extension String {
    var words: [String] { split(separator: " ").map(String.init) }
}
