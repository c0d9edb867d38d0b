public import MartletModel

/// A record's place in the chain, written as `SEQUENCE:HASH`; it vouches for all records up to that one.
public struct AuditHead: Sendable, Equatable, CustomStringConvertible {
    public let sequence: Int64
    public let hash: String

    public var description: String { "\(sequence):\(hash)" }
}

extension AuditHead {
    public init?(_ text: String) {
        let parts = text.split(separator: ":", omittingEmptySubsequences: false)
        guard parts.count == 2, let sequence = Int64(parts[0]), sequence >= 0,
            parts[1].utf8.count == AuditLink.noHash.utf8.count, parts[1].allSatisfy(\.isHexDigit)
        else { return nil }
        self.init(sequence: sequence, hash: parts[1].lowercased())
    }
}

/// Why a series of records is not an unbroken part of an audit log.
public enum AuditFault: Error, Sendable, Equatable {
    /// The bytes do not have the layout of an audit record.
    case malformed

    /// The record's bytes do not have the hash that it states.
    case modified(sequence: Int64)

    /// The record does not have the next sequence number: records were removed, repeated or reordered.
    case outOfSequence(expected: Int64, found: Int64)

    /// The record does not name its predecessor's hash, so one of the two was replaced.
    case unlinked(sequence: Int64)

    /// The log has another record in the place of the saved head.
    case rewritten(AuditHead)

    /// The log ends before the saved head.
    case truncated(AuditHead)
}

/// Checks audit records one by one, in constant memory.
///
/// The first record may have any sequence number, because retention removes the oldest records.
public struct AuditVerifier {
    /// The first record's sequence number and the last record's head; nil while there are no records.
    public private(set) var firstSequence: Int64?
    public private(set) var head: AuditHead?
    public private(set) var count = 0

    /// Whether a record has confirmed the saved head.
    public private(set) var hasSavedHead = false

    private let saved: AuditHead?

    /// `saved` is a head from an earlier verification, without which a removed end goes unnoticed.
    public init(saved: AuditHead? = nil) { self.saved = saved }

    public mutating func add(_ record: ByteSlice) throws(AuditFault) {
        guard let link = AuditLink(record) else { throw .malformed }
        guard link.isIntact else { throw .modified(sequence: link.sequence) }
        if let head {
            guard link.sequence == head.sequence + 1 else {
                throw .outOfSequence(expected: head.sequence + 1, found: link.sequence)
            }
            guard link.previous == head.hash else { throw .unlinked(sequence: link.sequence) }
        } else if link.previous != AuditLink.noHash {
            try compareWithSaved(AuditHead(sequence: link.sequence - 1, hash: link.previous))
        }
        let current = AuditHead(sequence: link.sequence, hash: link.hash)
        try compareWithSaved(current)
        firstSequence = firstSequence ?? link.sequence
        head = current
        count += 1
    }

    /// Checks that the log reaches the saved head; `logStart` tells where a log without records is.
    ///
    /// If it succeeds without ``hasSavedHead``, the saved head precedes the records.
    public func finish(logStart: Int64 = 0) throws(AuditFault) {
        guard let saved, saved.sequence > head?.sequence ?? logStart - 1 else { return }
        throw .truncated(saved)
    }

    private mutating func compareWithSaved(_ found: AuditHead) throws(AuditFault) {
        guard let saved, saved.sequence == found.sequence else { return }
        guard saved == found else { throw .rewritten(saved) }
        hasSavedHead = true
    }
}
