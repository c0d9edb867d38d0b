public import MartletModel

/// What the driver of a move asks of a durable partition; doing a step twice in a row is harmless.
public struct MoveStep: Sendable {
    public enum Role: UInt8, Sendable {
        case source = 1
        case target
    }

    enum Action: Sendable {
        /// A source logs the changes of these keys from now on, and a target hides them.
        case begin(Role, KeyFilter)

        /// Delete a page of the keys that are hidden under the step's layout.
        case purge(from: UInt64)

        /// Name a page of the source's keys.
        case list(from: UInt64)

        /// Delete the log up to a revision, and name the keys that have changed next.
        case changes(after: UInt64)

        /// If `isConsistent`, a collection that changes between its pieces is given up.
        case read([KeyRequest], isConsistent: Bool)
        case write([KeyPiece])

        /// Reject all batches until the layout changes.
        case seal

        /// Delete a page of the log, and with the last one leave the move.
        case end

        /// End a page of the registrations of `WATCH`; it belongs to no move.
        case unwatch
    }

    let action: Action

    /// Rises with each step and repetition within a layout, so that a late one is refused.
    public var sequence: UInt64 = 0

    var isOrdered: Bool { if case .unwatch = action { false } else { true } }

    init(_ action: Action) { self.action = action }

    public static let seal = MoveStep(.seal)
    public static let end = MoveStep(.end)
    public static let unwatch: MoveStep = MoveStep(.unwatch)

    public static func begin(_ role: Role, _ keys: KeyFilter) -> Self { Self(.begin(role, keys)) }
    public static func purge(from position: UInt64) -> Self { Self(.purge(from: position)) }
    public static func write(_ pieces: [KeyPiece]) -> Self { Self(.write(pieces)) }

    init(decoding bytes: ByteSlice) throws {
        var reader = ByteReader(bytes)
        sequence = try reader.varint()
        switch try reader.byte() {
        case let tag where tag == 1 || tag == 2:
            action = .begin(tag == 1 ? .source : .target, try reader.filter())
        case 3: action = .purge(from: min(try reader.varint(), 2 * KeyPosition.end))
        case 4: action = .list(from: min(try reader.varint(), 2 * KeyPosition.end))
        case 5: action = .changes(after: try reader.varint())
        case let tag where tag == 6 || tag == 7:
            action = .read(try reader.list { try $0.request() }, isConsistent: tag == 7)
        case 8: action = .write(try reader.list { try $0.piece() })
        case 9: action = .seal
        case 10: action = .end
        case 11: action = .unwatch
        default: throw DecodeError.malformed("unknown step of a move")
        }
    }

    public var encoded: ByteSlice {
        var writer = ByteWriter()
        writer.varint(sequence)
        switch action {
        case .begin(let role, let keys):
            writer.byte(role.rawValue)
            writer.filter(keys)
        case .purge(let position): writer.varints(3, position)
        case .list(let position): writer.varints(4, position)
        case .changes(let revision): writer.varints(5, revision)
        case .read(let requests, let isConsistent):
            writer.byte(isConsistent ? 7 : 6)
            writer.list(requests) { $0.request($1) }
        case .write(let pieces):
            writer.byte(8)
            writer.list(pieces) { $0.piece($1) }
        case .seal: writer.byte(9)
        case .end: writer.byte(10)
        case .unwatch: writer.byte(11)
        }
        return writer.slice
    }
}

/// A partition's answer to a `MoveStep`.
public struct MoveReply: Sendable {
    /// The next position, the last revision taken from the log, or the number of requests that were read.
    public var number: UInt64 = 0

    /// Whether no page follows.
    public var isComplete = true

    /// Whether changes may yet be logged although the partition is sealed.
    var isBusy = false

    /// After a read, what remains of its last request.
    var requests: [KeyRequest] = []
    var pieces: [KeyPiece] = []

    init() {}

    public init(decoding bytes: ByteSlice) throws {
        var reader = ByteReader(bytes)
        (number, isComplete, isBusy) = try (reader.varint(), reader.byte() != 0, reader.byte() != 0)
        requests = try reader.list { try $0.request() }
        pieces = try reader.list { try $0.piece() }
    }

    var encoded: ByteSlice {
        var writer = ByteWriter()
        writer.varint(number)
        for flag in [isComplete, isBusy] { writer.byte(flag ? 1 : 0) }
        writer.list(requests) { $0.request($1) }
        writer.list(pieces) { $0.piece($1) }
        return writer.slice
    }
}
