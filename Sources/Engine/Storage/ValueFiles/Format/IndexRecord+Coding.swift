internal import MartletKeyspace
internal import MartletModel

extension IndexRecord {
    /// The numbers are on disk.
    private enum Kind: UInt8 {
        case tombstone = 0
        case inlineValue = 1
        case digest = 2
    }

    /// About what a position and the other numbers take; part of the format, as files store the sum.
    private static let overheadBytes = 16

    /// The measure of live and dead data, which is the same whether or not the value is in memory.
    var versionBytes: Int {
        Self.overheadBytes + record.key.count + record.value.count + Int(digest?.byteCount ?? 0)
    }

    init(at position: ChangePosition, from reader: inout ByteReader) throws(DecodeError) {
        guard let kind = Kind(rawValue: try reader.byte()) else {
            throw .malformed("unknown kind of version")
        }
        let key = try reader.lengthPrefixed()
        self.init(SnapshotRecord(position: position, key: key, isTombstone: kind == .tombstone))
        switch kind {
        case .tombstone: return
        case .inlineValue: record.value = try reader.lengthPrefixed()
        case .digest:
            digest = ValueDigest(
                byteCount: UInt32(try reader.number(upTo: ValueFileLimits.frameBytesMax)),
                checksum: try reader.integer()
            )
        }
        let age = Int64(bitPattern: try reader.varint())
        record.createRevision = Revision(position.revision.number &- age)
        record.version = Int64(bitPattern: try reader.varint())
        record.lease = LeaseID(Int64(bitPattern: try reader.varint()))
    }

    /// Writes everything but the position.
    func encode(into writer: inout ByteWriter) {
        let kind: Kind = record.isTombstone ? .tombstone : digest == nil ? .inlineValue : .digest
        writer.byte(kind.rawValue)
        writer.lengthPrefixed(record.key)
        guard kind != .tombstone else { return }
        if let digest {
            writer.varint(UInt64(digest.byteCount))
            writer.integer(digest.checksum)
        } else {
            writer.lengthPrefixed(record.value)
        }
        let age = record.position.revision.number &- record.createRevision.number
        writer.varint(UInt64(bitPattern: age))
        writer.varints(UInt64(bitPattern: record.version), UInt64(bitPattern: record.lease.number))
    }
}
