internal import MartletModel
internal import MartletNodeRuntime

/// Numbers one node's submissions to one log, across restarts.
struct SubmissionID: Sendable, Comparable {
    /// The number of times that the node has started.
    var boot: UInt64
    var number: UInt64

    static func < (left: SubmissionID, right: SubmissionID) -> Bool {
        (left.boot, left.number) < (right.boot, right.number)
    }
}

/// JSON objects that are appended to a log together and at most once.
struct Submission: Sendable, Equatable {
    var id: SubmissionID
    var records: [ByteSlice]
}

/// A peer note between a node that has records and the leader of their log.
///
///     0xe8 · kind: UInt8 · log: UInt8 · boot: varint · number: varint · length-prefixed records
enum MeteringMessage: PeerMessage, Sendable, Equatable {
    static let kind = PeerMessageKind.metering

    case submit(SystemLog, Submission)

    /// The submission is committed.
    case acknowledge(SystemLog, SubmissionID)

    private enum Kind: UInt8 {
        case submit = 1
        case acknowledge = 2
    }

    var encoded: ByteSlice {
        let (kind, log, id, records): (Kind, SystemLog, SubmissionID, [ByteSlice]) =
            switch self {
            case .submit(let log, let submission): (.submit, log, submission.id, submission.records)
            case .acknowledge(let log, let id): (.acknowledge, log, id, [])
            }
        var writer = ByteWriter()
        writer.byte(Self.kind.rawValue)
        writer.byte(kind.rawValue)
        writer.byte(log.rawValue)
        writer.varint(id.boot)
        writer.varint(id.number)
        for record in records { writer.lengthPrefixed(record) }
        return writer.slice
    }

    init(decoding bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        guard try reader.byte() == Self.kind.rawValue,
            let kind = Kind(rawValue: try reader.byte()),
            let log = SystemLog(rawValue: try reader.byte())
        else { throw .malformed("unknown metering message") }
        let id = SubmissionID(boot: try reader.varint(), number: try reader.varint())
        switch kind {
        case .submit: self = .submit(log, Submission(id: id, records: try Self.records(&reader)))
        case .acknowledge: self = .acknowledge(log, id)
        }
        guard reader.isAtEnd else { throw .malformed("trailing bytes after a metering message") }
    }

    private static func records(_ reader: inout ByteReader) throws(DecodeError) -> [ByteSlice] {
        var records: [ByteSlice] = []
        repeat {
            let record = try reader.lengthPrefixed(limit: MeteringLimits.recordBytesMax)
            guard record.count > 2, record[0] == UInt8(ascii: "{"),
                record[record.count - 1] == UInt8(ascii: "}")
            else { throw .malformed("a record that is not a JSON object") }
            records.append(record)
        } while !reader.isAtEnd && records.count < MeteringLimits.recordsPerSubmission
        return records
    }
}
