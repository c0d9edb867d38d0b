internal import MartletCryptography
public import MartletFormats
public import MartletKeyspace
public import MartletModel

/// Reads a keyspace's file back: first all of it for its digest, then chunk by chunk.
public struct KeyspaceFileReader {
    /// Up to so many bytes from an offset; fewer only where the file ends.
    public typealias Read = (_ offset: Int, _ count: Int) -> ByteSlice

    private let byteCount: Int
    private let read: Read
    private var position = KeyspaceFile.headByteCount

    /// What was saved with the file: the same for the same bytes.
    public let digest: ByteSlice

    /// Nothing of the content counts before the digest is right.
    public init(byteCount: Int, read: @escaping Read) throws(KeyspaceFileError) {
        self.byteCount = byteCount
        self.read = read
        try KeyspaceFile.checkHead(read(0, KeyspaceFile.headByteCount + 4))
        let end = byteCount - SHA256.byteCount
        guard end > KeyspaceFile.headByteCount else { throw .tooShort }
        digest = read(end, SHA256.byteCount)
        var hash = SHA256()
        var offset = 0
        while offset < end {
            let bytes = read(offset, min(ShardLimits.fileBytesReadAtOnce, end - offset))
            guard !bytes.isEmpty else { throw .damaged }
            hash.add(bytes)
            offset += bytes.count
        }
        guard hash.digest == digest else { throw .damaged }
    }

    /// Loads the keyspace; `afterChunk` may evict values from what has been loaded so far.
    ///
    /// - Throws: `KeyspaceFileError`, or the error of `afterChunk`.
    public mutating func keyspace(
        afterChunk: (inout Keyspace) throws -> Void = { _ in }
    ) throws -> Keyspace {
        var assembler = KeyspaceAssembler()
        while let chunk = try chunk() {
            try Self.add(chunk, to: &assembler)
            try assembler.modify(afterChunk)
        }
        guard let keyspace = assembler.keyspace else {
            throw KeyspaceFileError.malformed("missing header")
        }
        guard ImportOrigin.restore.admits(keyspace) else {
            throw KeyspaceFileError.malformed("a revision or version is above 2^62")
        }
        return keyspace
    }

    private static func add(
        _ chunk: ByteSlice,
        to assembler: inout KeyspaceAssembler
    ) throws(KeyspaceFileError) {
        do throws(DecodeError) {
            var reader = ByteReader(chunk)
            let number = try reader.byte()
            guard let kind = SnapshotChunkKind(rawValue: number), kind != .keyspaceImport else {
                throw .malformed("unknown chunk kind \(number)")
            }
            try assembler.receive(kind, &reader)
        } catch {
            throw .malformed("\(error)")
        }
    }

    /// Nil at the end.
    private mutating func chunk() throws(KeyspaceFileError) -> ByteSlice? {
        var reader = ByteReader(read(position, 4))
        guard let length = try? reader.integer(UInt32.self) else {
            throw .malformed("missing end marker")
        }
        position += 4
        guard length != KeyspaceFile.endSign else { return nil }
        guard Int(length) <= byteCount - SHA256.byteCount - position else {
            throw .malformed("chunk extends past the end of the file")
        }
        defer { position += Int(length) }
        return read(position, Int(length))
    }
}
