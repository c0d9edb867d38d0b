internal import MartletEtcdWire
internal import MartletFormats
public import MartletKeyspace
public import MartletModel
public import MartletStorage

extension CommandKind {
    public static let put = CommandKind(1)
    public static let deleteRange = CommandKind(2)
    public static let txn = CommandKind(3)
    public static let compact = CommandKind(4)
    public static let leaseGrant = CommandKind(5)
    public static let leaseRevoke = CommandKind(6)
    public static let leaseKeepAlive = CommandKind(7)

    /// Proposed by the leader: revokes leases whose deadline has passed.
    public static let expireLeases = CommandKind(8)

    /// Proposed by the leader: only records the time, so that deadlines survive a change of leader.
    public static let advanceTime = CommandKind(9)

    /// Raises, disarms or lists alarms.
    public static let alarm = CommandKind(10)

    /// Changes users and roles, or enables authentication.
    public static let changeAccess = CommandKind(11)

    /// Proposed by the leader: compacts history that is older than the node keeps.
    public static let expireHistory = CommandKind(12)

    /// A `txn` beyond `TxnLimits.standard`; older logs enforce those limits on a plain `txn`.
    public static let largeTxn = CommandKind(13)

    /// One step of filling an untouched keyspace from a snapshot.
    public static let importKeyspace = CommandKind(14)

    /// A step of an import that restores a cluster backup.
    public static let restoreKeyspace = CommandKind(23)

    /// A step of a restore in place, or the abort of one particular import.
    public static let replaceKeyspace = CommandKind(24)

    /// A `txn` of any size that writes a mirror's checkpoint.
    public static let mirrorTxn = CommandKind(22)

    /// A change by a mirror that keeps its source's revisions.
    public static let mirrorImport = CommandKind(25)

    /// A `mirrorImport` that adds a revision without versions.
    public static let mirrorEmptyRevision = CommandKind(75)

    /// Proposed by the leader: `advanceTime` with a `ClockReading`.
    public static let recordClock = CommandKind(26)

    /// Proposed by the leader: assigns the layout with which snapshots write values to files.
    public static let useValueFiles = CommandKind(27)

    /// A durable prefix's `RowWrites` that need room, and those that do not.
    public static let addRows = CommandKind(28)
    public static let changeRows = CommandKind(29)

    /// Returns a range to the values of an earlier revision.
    public static let revert = CommandKind(74)
}

extension KeyspaceCommand {
    /// Nil if the payload is no valid command of a keyspace.
    public init?(payload: ByteSlice) {
        guard !payload.isEmpty else { return nil }
        try? self.init(CommandHeader.kind(payload[0]), decoding: CommandHeader.body(of: payload))
    }

    /// Decodes the body of a log entry.
    public init(_ kind: CommandKind, decoding body: ByteSlice) throws(DecodeError) {
        switch kind {
        case .put: self = .put(try PutRequest(decoding: body))
        case .deleteRange: self = .deleteRange(try DeleteRangeRequest(decoding: body))
        case .txn: self = .txn(try TxnRequest(decoding: body))
        case .largeTxn: self = .txn(try TxnRequest(decoding: body, allowing: .max))
        case .mirrorTxn: self = .mirrorTxn(try TxnRequest(decoding: body, allowing: .max))
        case .compact: self = .compact(try CompactionRequest(decoding: body))
        case .leaseGrant: self = .leaseGrant(try LeaseGrantRequest(decoding: body))
        case .leaseRevoke: self = .leaseRevoke(try LeaseRevokeRequest(decoding: body))
        case .leaseKeepAlive: self = .leaseKeepAlive(try LeaseKeepAliveRequest(decoding: body))
        case .expireHistory: self = .expireHistory(try CompactionRequest(decoding: body))
        case .expireLeases: self = .expireLeases(try LeaseListCodec.decode(body))
        case .advanceTime, .recordClock: self = .advanceTime
        case .useValueFiles: self = .useValueFiles(try InitialLayoutCodec.decode(body))
        case .addRows, .changeRows:
            self = .writeRows(try RowCodec.decode(body, needsRoom: kind == .addRows))
        case .revert: self = .revert(try RevertCommand(decoding: body))
        case .alarm: self = .alarm(try AlarmRequest(decoding: body))
        case .changeAccess: self = .changeAccess(try AccessChange(decoding: body))
        case .importKeyspace: self = .importKeyspace(try ImportKeyspaceRequest(decoding: body))
        case .restoreKeyspace: self = .restoreKeyspace(try ImportKeyspaceRequest(decoding: body))
        case .replaceKeyspace: self = .replaceKeyspace(try ImportKeyspaceRequest(decoding: body))
        case .mirrorImport, .mirrorEmptyRevision:
            var request = try ImportKeyspaceRequest(decoding: body)
            // Release 0.2.0 logs and ignores the field.
            if kind == .mirrorImport { request.mirror?.emptyRevision = 0 }
            self = .mirrorImport(request)
        default: throw .malformed("not a keyspace command")
        }
    }
}

extension KeyspaceCommand {
    var compactRevision: Revision? {
        switch self {
        case .compact(let request), .expireHistory(let request): Revision(request.revision)
        default: nil
        }
    }

    var mayReplaceHistory: Bool {
        switch self {
        case .replaceKeyspace(let request), .mirrorImport(let request):
            request.step != nil || request.revisionFloor != nil
        default: false
        }
    }
}

/// The body of `useValueFiles`: the history's seed and the inline size.
public enum InitialLayoutCodec {
    public static func encode(seed: UInt64, inlineBytesMax: Int) -> ByteSlice {
        var writer = ByteWriter(capacity: 12)
        writer.integer(seed)
        writer.integer(UInt32(inlineBytesMax))
        return writer.slice
    }

    static func decode(_ body: ByteSlice) throws(DecodeError) -> ValueLayout {
        var reader = ByteReader(body)
        let history = HistoryID(seed: try reader.integer())
        let inlineBytesMax: UInt32 = try reader.integer()
        guard reader.isAtEnd else { throw .malformed("unexpected bytes after a value layout") }
        return ValueLayout(history: history, inlineBytesMax: Int(inlineBytesMax))
    }
}

/// The body of `expireLeases`.
enum LeaseListCodec {
    static func encode(_ leases: [LeaseID]) -> ByteSlice {
        var writer = ByteWriter(capacity: leases.count * 8)
        for lease in leases { writer.integer(lease.number) }
        return writer.slice
    }

    static func decode(_ body: ByteSlice) throws(DecodeError) -> [LeaseID] {
        var reader = ByteReader(body)
        var leases: [LeaseID] = []
        while !reader.isAtEnd { leases.append(LeaseID(try reader.integer())) }
        return leases
    }
}
