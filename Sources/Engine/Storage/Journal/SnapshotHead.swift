internal import MartletModel

/// The first bytes of a snapshot.
struct SnapshotHead {
    var group: GroupID
    var index: LogIndex
    var term: Term
    var metadata: ByteSlice

    static let format: UInt32 = 2
    private static let magic = [UInt8]("MRTLSNAP".utf8)

    /// The size of the fields that precede the metadata, including its length.
    static let fixedByteCount = 8 + 4 + 24 + 4

    static func byteCount(metadata: Int) -> Int { fixedByteCount + metadata + 4 }

    var byteCount: Int { Self.byteCount(metadata: metadata.count) }

    /// Returns the unverified metadata length, clamped to `0...Limits.metadataBytesMax`.
    static func metadataByteCount(_ bytes: ByteSlice) -> Int {
        guard bytes.count >= fixedByteCount else { return 0 }
        var reader = ByteReader(bytes[fixedByteCount - 4..<fixedByteCount])
        guard let length = try? reader.integer(UInt32.self) else { return 0 }
        return min(Int(length), JournalLimits.metadataBytesMax)
    }

    var encoded: ByteSlice {
        var writer = ByteWriter(capacity: byteCount)
        for byte in Self.magic { writer.byte(byte) }
        writer.integer(Self.format)
        writer.integer(group.number)
        writer.integer(index.number)
        writer.integer(term.number)
        writer.integer(UInt32(metadata.count))
        writer.slice(metadata)
        writer.integer(CRC32C.of(writer.slice))
        return writer.slice
    }

    enum Reading {
        case head(SnapshotHead)
        case newer(UInt32)
        case none
    }

    /// Decodes a header, verifying the checksum first so that corruption is not read as a new
    /// format.
    ///
    /// Future formats must keep the header layout.
    static func read(_ bytes: ByteSlice) -> Reading {
        var reader = ByteReader(bytes)
        do throws(DecodeError) {
            guard try reader.slice(8) == ByteSlice(magic) else { return .none }
            let format = try reader.integer(UInt32.self)
            let group = GroupID(try reader.integer())
            let index = LogIndex(try reader.integer())
            let term = Term(try reader.integer())
            let metadata = try reader.slice(Int(try reader.integer(UInt32.self))).compacted
            let covered = bytes[0..<reader.position]
            guard try reader.integer(UInt32.self) == CRC32C.of(covered) else { return .none }
            guard format <= Self.format else { return .newer(format) }
            return .head(SnapshotHead(group: group, index: index, term: term, metadata: metadata))
        } catch {
            return .none
        }
    }
}

/// The last bytes of a snapshot.
struct SnapshotFoot {
    var chunkCount: UInt64

    /// The CRC-32C of the chunks' checksums.
    var checksum: UInt32

    /// The sentinel that takes the place of a chunk length.
    static let sign = UInt32.max

    static let byteCount = 20

    var encoded: ByteSlice {
        var writer = ByteWriter(capacity: Self.byteCount)
        writer.integer(Self.sign)
        writer.integer(chunkCount)
        writer.integer(checksum)
        writer.integer(CRC32C.of(writer.slice))
        return writer.slice
    }

    /// Whether `bytes` is exactly one footer with a valid checksum.
    static func isIntact(_ bytes: ByteSlice) -> Bool {
        guard bytes.count == byteCount else { return false }
        var reader = ByteReader(bytes)
        do throws(DecodeError) {
            guard try reader.integer(UInt32.self) == sign else { return false }
            try reader.skip(12)
            return try reader.integer(UInt32.self) == CRC32C.of(bytes[0..<byteCount - 4])
        } catch {
            return false
        }
    }

    static func bytes(of checksum: UInt32) -> ByteSlice {
        var writer = ByteWriter(capacity: 4)
        writer.integer(checksum)
        return writer.slice
    }
}
