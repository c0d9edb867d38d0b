internal import FoundationEssentials
internal import MartletFormats
public import MartletModel

/// Turns a keyspace's chunks in a backup into a file like that of `Maintenance.Snapshot`.
public struct KeyspaceJoiner: Sendable {
    /// The size after which a part of the file ends, since a decoder holds a whole part.
    private static let partBytes = 1 << 20

    private let isSplit: Bool
    private var chunks: ArraySlice<BackupCatalog.Chunk>
    private var framer = KeyspaceFileFramer()

    public init(_ keyspace: BackupCatalog.Keyspace) {
        isSplit = keyspace.isSplit == true
        chunks = keyspace.chunks[...]
    }

    /// Takes the plaintext of the keyspace's next chunk, and returns the file's next bytes.
    public mutating func join(_ plaintext: ByteSlice) throws -> ByteSlice {
        let chunk = chunks.removeFirst()
        guard isSplit else { return plaintext }
        var pieces: [ByteSlice] = []
        if let run = chunk.run {
            for part in try Self.parts(of: run, in: plaintext) { pieces += framer.frame(part) }
        } else {
            var reader = ByteReader(plaintext)
            while !reader.isAtEnd { pieces += framer.frame(try reader.lengthPrefixed()) }
        }
        if chunks.isEmpty { pieces += [framer.end(), framer.digest] }
        return ByteSlices(pieces).joined
    }

    private static func parts(
        of run: BackupCatalog.VersionRun,
        in plaintext: ByteSlice
    ) throws -> [ByteSlice] {
        var versions = try EncodedVersion.all(in: plaintext)[...]
        if let bitmap = run.retained.map([UInt8].init) {
            guard bitmap.count == (versions.count + 7) / 8 else {
                throw KeyspaceFileError.malformed("a chunk does not match its catalog entry")
            }
            func isRetained(_ index: Int) -> Bool { bitmap[index / 8] >> (index % 8) & 1 == 1 }
            versions = versions.indices.filter(isRetained).map { versions[$0] }[...]
        }
        var parts: [ByteSlice] = []
        while !versions.isEmpty {
            var part = ByteWriter()
            part.byte(KeyspaceFile.ChunkKind.records.rawValue)
            while part.count < partBytes, let version = versions.popFirst() {
                part.slice(version.bytes)
            }
            parts.append(part.slice)
        }
        return parts
    }
}
