internal import MartletModel
internal import MartletNodeRuntime

/// What a backup asks of each node's `CutFront`; any step can be repeated.
struct CutRequest: PeerRequest, Sendable, Equatable {
    static let kind = PeerMessageKind.backupCut

    enum Step: Sendable, Equatable {
        /// Keeps the cut from expiring. A node answers even if it has no such cut.
        case renew

        /// Marks the groups that the node leads, and holds their new entries for at most this long.
        case hold(milliseconds: UInt16)

        /// Ends the hold; the response is a `CutReport`.
        case release

        /// The response is a `PartitionAtCut`, a `KeyspaceAtCut` or a `CoordinatorAtCut`.
        case describe(GroupID, KeyspaceAtCut.Role)

        /// The next block of a keyspace's file or of a coordinator's length-prefixed chunks, or the last again.
        ///
        /// The block after the end is empty. Only block 0 needs `committed`, the transactions with which a
        /// durable partition is settled; it is nil for other groups.
        case read(GroupID, block: UInt64, committed: [ByteSlice]?)

        /// Frees the states of some groups.
        case discard([GroupID])
        case close
    }

    enum Response: Sendable, Equatable {
        case done(ByteSlice)

        /// The step must be repeated.
        case pending
        case failed(String)
    }

    let token: UInt64
    let step: Step
}

extension CutRequest {
    private enum Code: UInt8 { case renew, hold, release, describe, read, discard, close }

    init(from reader: inout ByteReader) throws(DecodeError) {
        token = try reader.integer()
        switch Code(rawValue: try reader.byte()) {
        case .renew: step = .renew
        case .hold: step = .hold(milliseconds: try reader.integer())
        case .release: step = .release
        case .describe:
            let group = GroupID(try reader.varint())
            guard let role = KeyspaceAtCut.Role(rawValue: try reader.byte()) else {
                throw .malformed("unknown role of a keyspace")
            }
            step = .describe(group, role)
        case .read:
            let (group, block) = try (GroupID(reader.varint()), reader.varint())
            var committed: [ByteSlice]? = try reader.byte() == 0 ? nil : []
            while committed != nil, !reader.isAtEnd {
                committed?.append(try reader.lengthPrefixed())
            }
            step = .read(group, block: block, committed: committed)
        case .discard:
            var groups: [GroupID] = []
            while !reader.isAtEnd { groups.append(GroupID(try reader.varint())) }
            step = .discard(groups)
        case .close: step = .close
        case nil: throw .malformed("unknown step of a cut")
        }
    }

    func write(to writer: inout ByteWriter) {
        writer.integer(token)
        switch step {
        case .renew: writer.byte(Code.renew.rawValue)
        case .hold(let milliseconds):
            writer.byte(Code.hold.rawValue)
            writer.integer(milliseconds)
        case .release: writer.byte(Code.release.rawValue)
        case .describe(let group, let role):
            writer.byte(Code.describe.rawValue)
            writer.varint(group.number)
            writer.byte(role.rawValue)
        case .read(let group, let block, let committed):
            writer.byte(Code.read.rawValue)
            writer.varints(group.number, block)
            writer.byte(committed == nil ? 0 : 1)
            for name in committed ?? [] { writer.lengthPrefixed(name) }
        case .discard(let groups):
            writer.byte(Code.discard.rawValue)
            for group in groups { writer.varint(group.number) }
        case .close: writer.byte(Code.close.rawValue)
        }
    }
}

extension CutRequest.Response: PeerPayload {
    init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = .done(try reader.slice(reader.remaining))
        case 1: self = .pending
        case 2: self = .failed(try reader.slice(reader.remaining).text)
        default: throw .malformed("unknown outcome of a cut's step")
        }
    }

    func write(to writer: inout ByteWriter) {
        switch self {
        case .done(let body):
            writer.byte(0)
            writer.slice(body)
        case .pending: writer.byte(1)
        case .failed(let reason):
            writer.byte(2)
            writer.slice(ByteSlice(Array(reason.utf8)))
        }
    }

    init(_ payload: some PeerPayload) {
        var writer = ByteWriter()
        payload.write(to: &writer)
        self = .done(writer.slice)
    }

    /// Nil unless the step is done, and its body is valid.
    func decoded<Payload: PeerPayload>(as type: Payload.Type) -> Payload? {
        guard case .done(let body) = self else { return nil }
        var reader = ByteReader(body)
        return try? Payload(from: &reader)
    }
}
