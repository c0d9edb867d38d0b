internal import FoundationEssentials
internal import MartletKeyspace
internal import MartletModel

/// Cuts a keyspace's versions into chunks, and shares the parent backup's chunks that still serve.
///
/// Both are in position order, so one chunk of the parent is compared at a time. Only digests decide
/// what is equal, because positions repeat after an import or a rollback of the disks.
struct VersionRunBuilder: Sendable {
    private let writer: BackupWriter
    private let chunkBytes: Int
    private var parent: ArraySlice<(chunk: BackupCatalog.Chunk, last: ChangePosition)>

    /// For the first of `parent`, once a version has fallen within its positions.
    private var comparison: RunComparison?

    /// The versions of the next upload, which precede those of `comparison`.
    private var pending: [EncodedVersion] = []
    private var pendingBytes = 0
    private(set) var chunks: [BackupCatalog.Chunk] = []

    init(_ writer: BackupWriter, parent: [BackupCatalog.Chunk], chunkBytes: Int) {
        self.writer = writer
        self.chunkBytes = chunkBytes
        self.parent = []
        for chunk in parent {
            guard let run = chunk.run else { continue }
            self.parent.append(
                (chunk, ChangePosition(revision: Revision(chunk.end), sub: run.lastSub))
            )
        }
    }

    mutating func append(_ versions: [EncodedVersion]) async throws {
        for version in versions {
            while let first = parent.first, first.last < version.position {
                try await endComparison()
            }
            if comparison == nil, let first = parent.first {
                comparison = RunComparison(
                    digests: try await writer.inheritedDigests(of: first.chunk)
                )
            }
            if comparison?.match(version) == true { continue }
            // A chunk that lacks a version cannot be shared, so nothing more may match it.
            let matched = comparison?.matched ?? []
            if !matched.isEmpty { comparison = RunComparison(digests: .empty) }
            try await upload(matched + [version])
        }
    }

    mutating func finish() async throws {
        if !parent.isEmpty { try await endComparison() }
        try await flush()
    }

    private mutating func endComparison() async throws {
        var chunk = parent.removeFirst().chunk
        guard let result = comparison.take(), !result.matched.isEmpty else { return }
        let since = result.retained == nil ? nil : chunk.run?.partialSince ?? writer.created
        let recent = (writer.created - BackupLimits.partialChunkMilliseconds)...writer.created
        guard since.map(recent.contains) ?? true, isWorthSharing(result.matchedBytes, of: chunk)
        else {
            return try await upload(result.matched)
        }
        try await flush()
        chunk.run?.retained = result.retained
        chunk.run?.partialSince = since
        chunks.append(chunk)
    }

    /// A chunk is rewritten once it is mostly dead, or if it is small and has a neighbour to merge with.
    private func isWorthSharing(_ byteCount: Int, of chunk: BackupCatalog.Chunk) -> Bool {
        guard let size = writer.inheritedSize(of: chunk), byteCount * 2 >= size else {
            return false
        }
        let nextSize = parent.first.flatMap { writer.inheritedSize(of: $0.chunk) } ?? .max
        let small = chunkBytes / 4
        return byteCount >= small || pending.isEmpty && nextSize >= small
    }

    private mutating func upload(_ versions: [EncodedVersion]) async throws {
        for version in versions {
            pending.append(version)
            pendingBytes += version.bytes.count
            if pendingBytes >= chunkBytes { try await flush() }
        }
    }

    private mutating func flush() async throws {
        guard let last = pending.last?.position else { return }
        var (bytes, digests) = (ByteWriter(capacity: pendingBytes), ByteWriter())
        for version in pending {
            bytes.slice(version.bytes)
            digests.slice(version.digest)
        }
        (pending, pendingBytes) = ([], 0)
        let object = try await writer.upload(bytes.slice)
        let run = BackupCatalog.VersionRun(
            lastSub: last.sub,
            digests: try await writer.upload(digests.slice)
        )
        chunks.append(BackupCatalog.Chunk(object: object, end: last.revision.number, run: run))
    }
}
