internal import MartletFormats
public import MartletModel

/// Stores the file of `Maintenance.Snapshot` in a backup.
///
/// A file that fits one chunk is stored as it is. A larger one is taken apart, so that later backups
/// can share its versions (docs/design/backups.md); `KeyspaceJoiner` reverses that.
public struct KeyspaceUploader: Sendable {
    private enum Layout {
        case undecided(received: [ByteSlice])
        case split
    }

    private let chunkBytes: Int
    private var layout = Layout.undecided(received: [])
    private var position: Int64 = 0
    private var splitter = KeyspaceFileSplitter()

    /// The whole file, or the parts of a split one that precede its versions.
    private var builder: ChunkBuilder
    private var versions: VersionRunBuilder

    public init(
        _ writer: BackupWriter,
        parent: BackupCatalog.Keyspace?,
        chunkBytes: Int = BackupLimits.chunkBytes
    ) {
        self.chunkBytes = chunkBytes
        builder = ChunkBuilder(writer, comparesContent: true, chunkBytes: chunkBytes)
        versions = VersionRunBuilder(
            writer,
            parent: parent?.chunks ?? [],
            chunkBytes: min(chunkBytes, BackupLimits.runBytes)
        )
    }

    /// Takes the next bytes of the file.
    public mutating func append(_ bytes: ByteSlice) async throws {
        position += Int64(bytes.count)
        switch layout {
        case .undecided(let received) where position <= chunkBytes:
            layout = .undecided(received: received + [bytes])
        case .undecided(let received):
            layout = .split
            for piece in received + [bytes] { try await split(piece) }
        case .split: try await split(bytes)
        }
    }

    /// Uploads the rest, and enters the chunks in `keyspace`.
    public mutating func finish(_ keyspace: inout BackupCatalog.Keyspace) async throws {
        switch layout {
        case .undecided(let received):
            try await builder.append(ByteSlices(received).joined, upTo: position)
        case .split:
            try splitter.finish()
            try await versions.finish()
            keyspace.isSplit = true
        }
        try await builder.flush(at: position)
        keyspace.chunks = builder.chunks + versions.chunks
    }

    private mutating func split(_ bytes: ByteSlice) async throws {
        for part in try splitter.append(bytes) {
            if part[0] == KeyspaceFile.ChunkKind.records.rawValue {
                try await versions.append(EncodedVersion.all(in: part[1..<part.count]))
            } else {
                var framed = ByteWriter()
                framed.lengthPrefixed(part)
                try await builder.append(framed.slice, upTo: position)
            }
        }
    }
}
