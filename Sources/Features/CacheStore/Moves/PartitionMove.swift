public import MartletKeyspace
internal import MartletModel

/// A partition's part in moving keys between homes, during one round (docs/design/durable.md).
///
/// Every batch names the *layout* by which it was routed, and one below the partition's floor is rejected. The
/// layout is even while a move copies, and the switch makes it odd. So a single write of the tenant's rules both
/// lifts a seal and tells source and target which of them shows the keys.
public struct PartitionMove {
    /// One row with the floor and the latest step as varints, the role as a byte, and the filter.
    private struct State {
        var floor: UInt64 = 0
        var latest: (layout: UInt64, sequence: UInt64) = (0, 0)
        var part: (role: MoveStep.Role, keys: KeyFilter)?

        init() {}

        init(decoding bytes: ByteSlice) throws {
            var reader = ByteReader(bytes)
            (floor, latest) = try (reader.varint(), (reader.varint(), reader.varint()))
            part = try MoveStep.Role(rawValue: reader.byte()).map { ($0, try reader.filter()) }
        }

        var encoded: ByteSlice {
            var writer = ByteWriter()
            writer.varint(floor)
            writer.varints(latest.layout, latest.sequence)
            writer.byte(part?.role.rawValue ?? 0)
            if let part { writer.filter(part.keys) }
            return writer.slice
        }
    }

    private static let row: ByteSlice = "v"
    private static let keysPerPage = 2_048

    /// Whether a step has stored keys.
    private(set) var needsRoom = false

    private let rows: RowSet
    private var state = State()

    init(in rows: RowSet) {
        self.rows = rows
        guard let bytes = rows[Self.row].map(rows.value) else { return }
        do { state = try State(decoding: bytes) } catch { rows.fail(.error(.invalidRow)) }
    }

    /// The lowest layout that a partition serves, if it takes part in no move.
    public static func floor(of keyspace: Keyspace) -> UInt64 {
        let table = keyspace.rowTable
        return (try? table.row(row).map { try State(decoding: table.value(of: $0)).floor }) ?? 0
    }

    func admits(layout: UInt64) -> Bool { layout >= state.floor }

    /// The keys that the partition has although their home is another under this layout.
    func hiddenKeys(at layout: UInt64) -> KeyFilter? {
        state.part?.role == (layout.isMultiple(of: 2) ? .target : .source) ? state.part?.keys : nil
    }

    /// Such a key must not expire here: its source may have prolonged it, and would not send it again.
    func isStaging(_ name: ByteSlice) -> Bool {
        state.part.map { $0.role == .target && name.hasPrefix($0.keys.prefix) } == true
    }

    /// Records the round's changes of moving keys; it follows all of the round's jobs.
    func log() { if state.latest.layout.isMultiple(of: 2) { changeLog?.append() } }

    /// Returns an encoded `MoveReply`, unless the rows have failed.
    mutating func run(
        _ encoded: ByteSlice,
        layout: UInt64,
        hasPrepared: Bool,
        shortage: CommandError?
    ) -> ByteSlice {
        guard let step = try? MoveStep(decoding: encoded),
            !step.isOrdered || (layout, step.sequence) > state.latest
        else {
            rows.fail(.error(.staleMove))
            return .empty
        }
        var (next, reply) = (state, MoveReply())
        (next.floor, next.latest) = (max(state.floor, layout), (layout, step.sequence))
        switch (step.action, state.part?.role) {
        case (.unwatch, _):
            reply.isComplete = WatchRows(rows: rows).endPage()
            return reply.encoded
        case (.begin(let role, let keys), _): next.part = (role, keys)
        case (.purge(let position), _):
            reply = purge(from: position, hiddenKeys(at: layout))
        case (.end, _):
            reply.isComplete = changeLog?.trim(through: .max) != false
            if reply.isComplete { next.part = nil }
        case (.list(let position), .source): return page(from: position, state.part?.keys).encoded
        case (.changes(let revision), .source):
            return (changeLog?.take(after: revision, hasPrepared: hasPrepared) ?? reply).encoded
        case (.read(let requests, let isConsistent), .source):
            return MovingRows(rows).read(requests, isConsistent: isConsistent).encoded
        case (.seal, .source): next.floor = layout + 1
        case (.write(let pieces), .target):
            if let shortage { rows.fail(.error(shortage)) }
            for piece in pieces { MovingRows(rows).write(piece) }
            needsRoom = needsRoom || rows.failure == nil
        case (.list, _), (.changes, _), (.read, _), (.seal, _), (.write, _):
            rows.fail(.error(.staleMove))
        }
        rows.setUnchecked(Self.row, to: next.encoded)
        if rows.failure == nil { state = next }
        return reply.encoded
    }

    private var changeLog: MoveLog? {
        state.part.flatMap { $0.role == .source ? MoveLog(rows: rows, keys: $0.keys) : nil }
    }

    private func purge(from position: UInt64, _ keys: KeyFilter?) -> MoveReply {
        var reply = page(from: position, keys)
        for request in exchange(&reply.requests, with: []) {
            MovingRows(rows).write(KeyPiece(request.key))
        }
        return reply
    }

    /// The watched keys, which may be absent, follow the others at the positions from `KeyPosition.end` on.
    private func page(from position: UInt64, _ keys: KeyFilter?) -> MoveReply {
        guard let keys else { return MoveReply() }
        guard position < KeyPosition.end else {
            var reply = page(of: .watch, from: position - KeyPosition.end, keys)
            reply.number += KeyPosition.end
            for index in reply.requests.indices { reply.requests[index].elements = [] }
            return reply
        }
        var reply = page(of: .key, from: position, keys)
        if reply.isComplete, WatchRows(rows: rows).count > 0 {
            (reply.number, reply.isComplete) = (KeyPosition.end, false)
        }
        return reply
    }

    private func page(of tag: RowTag, from position: UInt64, _ keys: KeyFilter) -> MoveReply {
        var reply = MoveReply()
        let (page, next) = rows.page(
            of: tag.key(at: position)..<tag.keys.upperBound,
            count: Self.keysPerPage,
            cursorBytes: KeyPosition.byteCount
        )
        var (end, byteCount, last) = (next.map { KeyPosition.of(row: $0.key) }, 0, position)
        for row in page where keys.contains(row: row.key) {
            let place = KeyPosition.of(row: row.key)
            guard byteCount < KeyPiece.stepBytes || place == last else {
                end = place
                break
            }
            (byteCount, last) = (byteCount + row.key.count, place)
            reply.requests.append(KeyRequest(key: CacheKey(row: row.key)))
        }
        (reply.number, reply.isComplete) = (end ?? 0, end == nil)
        return reply
    }
}

extension CommandError {
    static let staleMove = CommandError("TRYAGAIN the move has begun again")
}
