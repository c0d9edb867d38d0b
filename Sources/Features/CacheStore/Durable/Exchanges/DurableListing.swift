public import MartletController
internal import MartletFormats
public import MartletModel

/// The durable keys' share of `SCAN`, `KEYS`, `DBSIZE` or a flush; it is not isolated from writes.
///
/// Its one reply is an array: the next cursor and the keys, the keys, their number, or nothing. A cursor is a
/// position in all prefixes at once, so it stays valid when one is added or removed.
public final class DurableListing: PartitionExchange {
    public enum Query: Sendable {
        case scan(ScanOptions, cursor: UInt64)
        case keys(ByteSlice)
        case count
        case clear(isAllDatabases: Bool)
    }

    /// Partitions of one prefix that are visited in order.
    private struct Lane {
        let prefix: DurablePrefix
        var partitions: Range<Int>
        var listing: DurableStep.Listing
        var examined = 0
    }

    private static let partialFlush = CommandError(
        "CLUSTERDOWN some keys of a durable prefix could not be deleted: flush again"
    )

    /// The memory that a listed key takes beside its bytes.
    private static let keyOverheadBytes = 32

    public private(set) var outcome: UnitOutcome?
    public let surcharge = Surcharge.zero

    private let query: Query
    private let tenant: TenantID
    private let database: UInt8
    private let layout: UInt64
    private let allowance: Allowance?
    private let replyBytesMax: Int
    private var lanes: [Lane] = []
    private var asked: [Int] = []
    private var keys: [ByteSlice] = []
    private var keyBytes = 0

    /// Whether a cursor of `SCAN` is among the durable keys, which come before the volatile ones.
    public static func includes(cursor: UInt64) -> Bool {
        KeyPosition.range(from: cursor, in: 0) != nil
    }

    public init(
        _ query: Query,
        in prefixes: [DurablePrefix],
        database: UInt8,
        of tenant: TenantID,
        layout: UInt64 = 0,
        allowance: Allowance? = nil,
        replyBytesMax: Int = Batch.replyBytesMax
    ) {
        (self.allowance, self.replyBytesMax) = (allowance, replyBytesMax)
        (self.query, self.database, self.tenant, self.layout) = (query, database, tenant, layout)
        var listing = DurableStep.Listing(kind: .count, positions: KeyPosition.range(of: database))
        switch query {
        case .scan(let options, let cursor):
            listing = .init(options, at: KeyPosition.range(from: cursor, in: database) ?? 0..<0)
        case .keys(let pattern):
            listing = .init(
                kind: .scan,
                positions: listing.positions,
                count: ScanOptions.countMax,
                pattern: pattern
            )
        case .count: break
        case .clear(let isAll):
            listing = .init(kind: .clear, positions: KeyPosition.range(of: isAll ? nil : database))
        }
        for prefix in prefixes where Glob.mayMatch(listing.pattern, keysUnder: prefix.bytes) {
            let first = prefix.index(ofSlot: KeyPosition.slot(at: listing.positions.lowerBound))
            let all = first..<prefix.partitionCount
            let ranges = if case .scan = query { [all] } else { all.map { $0..<$0 + 1 } }
            lanes += ranges.map { Lane(prefix: prefix, partitions: $0, listing: listing) }
        }
    }

    public func advance(with results: [BatchResult], at now: Instant) -> [Batch] {
        // If the flush went on and succeeded, the lost batch could still delete keys that were written later.
        if case .clear = query, results.contains(.unknown) { return fail(.unknown) }
        let replies = results.map(\.separateReplies.first)
        if let error = replies.lazy.compactMap({ $0 }).first(where: \.isErrorReply) {
            return fail(.failed(CommandError(reply: error)))
        }
        // The keys may have moved, so the caller begins again with its latest rules.
        guard !replies.contains(nil) else {
            outcome = .rejected
            return []
        }
        for case (let lane, let reply?) in zip(asked, replies) {
            receive(reply.decoded.elements, in: lane)
        }
        guard keyBytes <= replyBytesMax else { return fail(.failed(.replyTooLarge)) }
        let heldBytes = keyBytes + keys.count * Self.keyOverheadBytes
        // It begins again, so it asks for enough to do that only a few times.
        guard heldBytes <= allowance?.bytes ?? .max else {
            return fail(.needsMemory(bytes: max(heldBytes, min(4 * heldBytes, replyBytesMax))))
        }
        asked = lanes.indices.filter { !lanes[$0].partitions.isEmpty && !hasEnough(lanes[$0]) }
        if asked.isEmpty { outcome = .replies([RESPWriter.encode { write(into: &$0) }]) }
        return asked.map { lanes[$0] }.map {
            var batch = Batch(
                .list($0.listing),
                in: $0.prefix.partition($0.partitions.lowerBound),
                of: tenant,
                layout: layout
            )
            batch.allowance = allowance
            return batch
        }
    }

    private func hasEnough(_ lane: Lane) -> Bool {
        if case .scan(let options, _) = query { lane.examined >= options.count } else { false }
    }

    private func receive(_ page: [Reply], in index: Int) {
        let end = lanes[index].listing.positions.upperBound
        var next = min(end, UInt64(clamping: page.first?.integer ?? 0))
        let examined = Int(page.dropFirst().first?.integer ?? 0)
        lanes[index].examined += examined
        lanes[index].listing.count -= hasLimit ? min(examined, lanes[index].listing.count) : 0
        for key in page.last?.elements.compactMap(\.bytes) ?? [] {
            keys.append(key)
            keyBytes += key.count
        }
        if next == end {
            lanes[index].partitions.removeFirst()
            let slot = lanes[index].prefix.firstSlot(of: lanes[index].partitions.lowerBound)
            next = min(end, KeyPosition.start(ofSlot: slot, in: database))
        }
        lanes[index].listing.positions = next..<end
    }

    private var hasLimit: Bool { if case .scan = query { true } else { false } }

    private func write(into reply: inout RESPWriter) {
        switch query {
        case .scan:
            let next =
                lanes.map(\.listing.positions.lowerBound).min()
                ?? KeyPosition.range(of: database).upperBound
            reply.array(2)
            reply.integer(Int64(KeyPosition.cursor(at: next)))
            reply.bulks(keys.filter { KeyPosition.of(CacheKey($0, database: database)) < next })
        case .keys, .clear: reply.bulks(keys)
        case .count:
            reply.array(1)
            reply.integer(lanes.reduce(0) { $0 + $1.examined })
        }
    }

    private func fail(_ failure: UnitOutcome) -> [Batch] {
        outcome = if case .clear = query { .failed(Self.partialFlush) } else { failure }
        return []
    }
}
