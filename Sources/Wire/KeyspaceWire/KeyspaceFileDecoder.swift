public import MartletBytes
internal import MartletCryptography
internal import MartletEtcdWire
internal import MartletKeyspace
internal import MartletKeyspaceModel
internal import MartletModel

/// Decodes a saved keyspace from pieces of any size, holding one of its chunks at a time.
///
/// The digest comes last, so the items may be trusted only once `finish()` has returned.
public struct KeyspaceFileDecoder: Sendable {
    private enum Expected {
        case head, length, chunk, padding, digest, nothing
    }

    /// The first byte of the chunks that a saved keyspace has, as in a replica's snapshot.
    private enum ChunkKind: UInt8 {
        case header = 2
        case records = 3
        case leases = 4
        case access = 9
    }

    /// More than a full chunk that ends with the largest value.
    static let chunkBytesMax = 64 << 20

    private var expected = Expected.head
    private var expectedCount = KeyspaceFile.headByteCount
    private var buffer = ByteWriter()
    private var digest = SHA256()
    private var offset = 0
    private var hasHeader = false

    public init() {}

    /// Takes the next bytes of the file, and returns the items that they complete.
    public mutating func append(_ bytes: ByteSlice) throws(KeyspaceFileError) -> [SnapshotItem] {
        var items: [SnapshotItem] = []
        var position = 0
        while position < bytes.count {
            guard expected != .nothing else { throw .malformed("bytes after the digest") }
            let count = min(expectedCount - buffer.count, bytes.count - position)
            buffer.slice(bytes[position..<position + count])
            position += count
            guard buffer.count == expectedCount else { break }
            let part = buffer.slice
            buffer = ByteWriter()
            try take(part, into: &items)
        }
        return items
    }

    /// Throws unless the whole file has been appended.
    public func finish() throws(KeyspaceFileError) {
        guard expected == .nothing else { throw .tooShort }
    }

    private mutating func take(
        _ part: ByteSlice,
        into items: inout [SnapshotItem]
    ) throws(KeyspaceFileError) {
        if expected != .digest { digest.add(part) }
        offset += part.count
        switch expected {
        case .head:
            try KeyspaceFile.checkHead(part)
            (expected, expectedCount) = (.length, 4)
        case .length: try takeLength(part)
        case .chunk:
            do throws(DecodeError) {
                try decode(part, into: &items)
            } catch {
                throw .malformed("\(error)")
            }
            (expected, expectedCount) = (.length, 4)
        case .padding: (expected, expectedCount) = (.digest, SHA256.byteCount)
        case .digest, .nothing:
            guard part == digest.digest else { throw .damaged }
            expected = .nothing
        }
    }

    private mutating func takeLength(_ part: ByteSlice) throws(KeyspaceFileError) {
        var reader = ByteReader(part)
        let length = (try? reader.integer(UInt32.self)) ?? 0
        guard length == KeyspaceFile.endSign else {
            guard (1...Self.chunkBytesMax).contains(Int(length)) else {
                throw .malformed("a chunk of \(length) bytes")
            }
            (expected, expectedCount) = (.chunk, Int(length))
            return
        }
        guard hasHeader else { throw .malformed("missing header") }
        let rest = offset % KeyspaceFile.alignment
        (expected, expectedCount) =
            rest == 0 ? (.digest, SHA256.byteCount) : (.padding, KeyspaceFile.alignment - rest)
    }

    private mutating func decode(
        _ chunk: ByteSlice,
        into items: inout [SnapshotItem]
    ) throws(DecodeError) {
        var reader = ByteReader(chunk)
        let number = try reader.byte()
        guard let kind = ChunkKind(rawValue: number), hasHeader != (kind == .header) else {
            throw .malformed("unexpected chunk kind \(number)")
        }
        if kind == .header {
            hasHeader = true
            let header = try KeyspaceCodec.header(from: &reader)
            let (revision, compacted) = (header.revision.number, header.compactRevision.number)
            items.append(.header(ImportBegin(revision: revision, compactRevision: compacted)))
        }
        switch kind {
        case .header, .leases:
            for lease in try KeyspaceCodec.leases(from: &reader) {
                items.append(.lease(ImportedLease(id: lease.id.number, ttl: lease.timeToLive)))
            }
        case .access:
            while !reader.isAtEnd {
                items.append(.access(try AccessRecord(decoding: try reader.lengthPrefixed())))
            }
        case .records:
            while !reader.isAtEnd {
                items.append(.version(ImportedVersion(try KeyspaceCodec.record(from: &reader))))
            }
        }
    }
}

extension ImportedVersion {
    fileprivate init(_ record: SnapshotRecord) {
        self.init(
            revision: record.position.revision.number,
            sub: record.position.sub,
            key: record.key,
            isTombstone: record.isTombstone,
            value: record.value,
            createRevision: record.createRevision.number,
            version: record.version,
            lease: record.lease.number
        )
    }
}
