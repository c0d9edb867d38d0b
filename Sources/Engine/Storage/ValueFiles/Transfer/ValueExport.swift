public import MartletEnvironment
public import MartletModel

/// The files of a snapshot as one sequence of bytes for a `ValueIntake`; it does not pin them.
public struct ValueExport {
    private typealias Part = (start: Int, byteCount: Int, number: UInt64, checksum: UInt32)

    public private(set) var byteCount = 0
    private var parts: [Part] = []

    public init(_ listing: ValueListing) {
        for entry in listing.entries {
            parts.append((byteCount, entry.byteCount, entry.number, entry.checksum))
            byteCount += entry.byteCount
        }
    }

    /// The number of the file that has the byte at `offset`.
    public func file(at offset: Int) -> UInt64? { part(at: offset)?.number }

    /// Reads up to `count` bytes of one file.
    ///
    /// A file is verified before its first byte is sent, because only the sender can repair it.
    public func bytes<Storage: Disk>(
        from offset: Int,
        count: Int,
        of group: GroupID,
        in store: ValueStore<Storage>
    ) throws(StorageError) -> ByteSlice {
        guard let part = part(at: offset) else { return .empty }
        let (position, path) = (offset - part.start, store.folder(of: group).path(of: part.number))
        if position == 0 {
            let file = try store.open(part.number, of: group, checksum: part.checksum)
            try ValueReader(on: store.disk, in: store.directory).verify(file, group: group)
        }
        let wanted = min(count, part.byteCount - position)
        let bytes = try store.disk.attempt { (disk) throws(DiskError) in
            let id = try disk.open(path, .read)
            defer { disk.close(id) }
            return try disk.read(id, at: position, count: wanted)
        }
        guard bytes.count == wanted else {
            throw .damaged(path: path, offset: position, reason: "the file is truncated")
        }
        return ByteSlice(bytes)
    }

    private func part(at offset: Int) -> Part? {
        offset < byteCount ? parts.lastOfPrefix { $0.start <= offset } : nil
    }
}
