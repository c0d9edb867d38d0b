internal import MartletEtcdWire
internal import MartletKeyspace
public import MartletModel

/// Decodes a saved keyspace from pieces of any size, holding one of its chunks at a time.
///
/// The digest comes last, so the items may be trusted only once `finish()` has returned.
public struct KeyspaceFileDecoder: Sendable {
    private var splitter = KeyspaceFileSplitter()
    private var hasHeader = false

    public init() {}

    /// Takes the next bytes of the file, and returns the items that they complete.
    public mutating func append(_ bytes: ByteSlice) throws(KeyspaceFileError) -> [SnapshotItem] {
        var items: [SnapshotItem] = []
        for chunk in try splitter.append(bytes) {
            do throws(DecodeError) {
                try decode(chunk, into: &items)
            } catch {
                throw .malformed("\(error)")
            }
        }
        return items
    }

    /// Throws unless the whole file has been appended.
    public func finish() throws(KeyspaceFileError) { try splitter.finish() }

    private mutating func decode(
        _ chunk: ByteSlice,
        into items: inout [SnapshotItem]
    ) throws(DecodeError) {
        var reader = ByteReader(chunk)
        let number = try reader.byte()
        guard let kind = KeyspaceFile.ChunkKind(rawValue: number), hasHeader != (kind == .header)
        else {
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
