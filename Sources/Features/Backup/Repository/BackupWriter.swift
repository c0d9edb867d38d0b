internal import MartletEnvironment
internal import MartletHost
internal import MartletModel
internal import MartletRemote

/// Uploads the objects of one backup, and then its manifest.
public actor BackupWriter {
    private typealias Upload = UnfinishedBackup.Upload

    /// The catalog of the backup with which this one shares chunks; empty for a full backup.
    public nonisolated let parent: BackupCatalog

    /// Whether the cluster has run since the parent was taken, so that no log can have been rolled back.
    nonisolated let continuesParent: Bool
    nonisolated let isEncrypted: Bool

    /// When this backup began, in milliseconds since 1970.
    nonisolated let created: Int64
    private nonisolated let parentReader: BackupReader?

    /// The parent's objects that are still in the store, and not known to be corrupt.
    private nonisolated let inherited: [String: BackupManifest.Object]

    /// The parent's objects by the digests of their plaintext.
    private nonisolated let digests: [String: String]

    /// The intact uploads of the cluster's unfinished backups, by the digests of their plaintext.
    private nonisolated let resumed: [String: Upload]

    /// The checksums of the batches with which those end, by offset.
    private nonisolated let resumedEnds: [Int64: [UInt32]]
    private let recorder: UploadRecorder
    private let repository: BackupRepository
    private let lease: BackupLease
    private let key: BackupKey?
    private let progress: @Sendable (Int) -> Void
    private var summary: BackupSummary
    private var uploaded: [String: BackupManifest.Object] = [:]
    private var uploads: [Task<(name: String, object: BackupManifest.Object), any Error>] = []
    private var objectCount = 0

    /// The partitions or keyspaces that may be copied at once.
    public nonisolated var transfers: Int { repository.transfers }

    /// Begins a backup, which builds on the cluster's latest one unless it `isFull`.
    ///
    /// It is also full if that backup cannot be read, or is encrypted with another wrapping key.
    /// Either kind reuses what the cluster's unfinished backups have uploaded.
    /// `runningSince` is when this node started, in milliseconds since 1970.
    public init(
        _ summary: BackupSummary,
        in repository: BackupRepository,
        lease: BackupLease,
        wrapper: (any KeyWrapper)?,
        isFull: Bool = false,
        runningSince: Int64,
        progress: @escaping @Sendable (Int) -> Void = { _ in }
    ) async throws {
        var summary = summary
        let latest = try await repository.latest(of: summary.owner)
        if let latest, latest.key != nil, wrapper == nil, !isFull {
            throw CLIError(
                failure: "the backup would not be encrypted, unlike \(latest.id)",
                cause: "this node has no encryption key",
                fix: "use a node that has one, or pass --full to take an unencrypted backup"
            )
        }
        var reader: BackupReader?
        if let latest, !isFull, (latest.key == nil) == (wrapper == nil) {
            reader = try? await BackupReader(latest.id, in: repository, wrapper: wrapper)
        }
        let catalog = try? await reader?.catalogWithoutGroups()
        let objects = catalog == nil ? [:] : reader?.manifest.objects ?? [:]
        let unfinished = try await repository.unfinishedBackups(of: summary.owner)
        var key: BackupKey? = reader?.key
        if key == nil, let wrapper {
            key = await Self.key(of: unfinished.filter { $0.sharesKey(withFull: isFull) }, wrapper)
        }
        if let key { summary.key = try await wrapper?.wrap(key.secret) }
        var earlier: [Upload] = try await repository.uploads(of: unfinished, key: key)
        let wanted = objects.merging(earlier.map { ($0.name, $0.object) }) { first, _ in first }
        let absent = wanted.isEmpty ? [] : try await repository.unusable(among: wanted)
        earlier.removeAll { absent.contains($0.name) }
        resumed = Dictionary(earlier.map { ($0.digest, $0) }) { first, _ in first }
        resumedEnds = Dictionary(grouping: earlier.compactMap(\.lastBatch), by: \.offset)
            .mapValues { $0.map(\.checksum) }
        let header = UnfinishedBackup.Header(summary: summary, isFull: isFull)
        recorder = try await UploadRecorder(header, in: repository.store, key: key)
        let known = (catalog?.chunks ?? []).filter { !absent.contains($0.object) }
        parent = catalog ?? BackupCatalog()
        inherited = objects.filter { !absent.contains($0.key) }
        let contents = known.compactMap { (chunk) -> (String, String)? in
            // Without encryption, the manifest's checksum is that of the plaintext.
            let digest = key == nil ? objects[chunk.object]?.sha256 : chunk.digest
            return digest.map { ($0, chunk.object) }
        }
        digests = Dictionary(contents) { first, _ in first }
        if let latest, latest.identity == summary.identity {
            continuesParent = runningSince < latest.created && latest.created <= summary.created
        } else {
            continuesParent = false
        }
        isEncrypted = key != nil
        created = summary.created
        parentReader = reader
        self.repository = repository
        self.lease = lease
        self.key = key
        self.progress = progress
        self.summary = summary
    }

    deinit { for upload in uploads { upload.cancel() } }

    /// The first data key of these backups that `wrapper` opens, or else a new one.
    private static func key(
        of backups: [UnfinishedBackup],
        _ wrapper: any KeyWrapper
    ) async -> BackupKey {
        for backup in backups {
            guard let wrapped = backup.header.summary.key,
                let secret = try? await wrapper.unwrap(wrapped, of: backup.id)
            else { continue }
            return BackupKey(secret: secret)
        }
        return BackupKey(secret: wrapper.makeSecret())
    }

    /// Whether an unfinished backup has uploaded a chunk that ends with this batch.
    nonisolated func endsResumedChunk(_ batch: BackupCatalog.BatchMark) -> Bool {
        resumedEnds[batch.offset]?.contains(batch.checksum) == true
    }

    /// The stored size of one of the parent's chunks; nil if it is gone.
    nonisolated func inheritedSize(of chunk: BackupCatalog.Chunk) -> Int? {
        inherited[chunk.object]?.size
    }

    /// The parent's object with this content.
    nonisolated func inheritedObject(withDigest digest: String) -> String? { digests[digest] }

    /// The digests of the versions in one of the parent's runs; none if they are missing or damaged.
    nonisolated func inheritedDigests(of chunk: BackupCatalog.Chunk) async throws -> ByteSlice {
        guard let run = chunk.run, let parentReader, inherited[run.digests] != nil else {
            return .empty
        }
        do {
            return try await parentReader.read(run.digests)
        } catch is CLIError {
            return .empty
        }
    }

    /// Returns the name of an object with this content, whose upload may still be in progress.
    ///
    /// `digest` is the SHA-256 of `plaintext`, if the caller has it.
    nonisolated func upload(
        _ plaintext: ByteSlice,
        digest: String? = nil,
        endingWith lastBatch: BackupCatalog.BatchMark? = nil
    ) async throws -> String {
        let digest: String? = digest ?? (resumed.isEmpty ? nil : plaintext.sha256Text)
        if let digest, let earlier = resumed[digest] { return await reuse(earlier) }
        return try await start(plaintext) { [key, recorder] name, object in
            let digest: String = digest ?? (key == nil ? object.sha256 : plaintext.sha256Text)
            await recorder.add(
                Upload(
                    name: name,
                    size: object.size,
                    sha256: object.sha256,
                    digest: digest,
                    lastBatch: lastBatch
                )
            )
        }
    }

    private func reuse(_ upload: Upload) -> String {
        uploaded[upload.name] = upload.object
        progress(upload.size)
        return upload.name
    }

    /// Starts an upload once fewer than the limit are in progress, and returns the object's name.
    private func start(
        _ plaintext: ByteSlice,
        onStored: @escaping @Sendable (String, BackupManifest.Object) async -> Void
    ) async throws -> String {
        while uploads.count >= transfers || !hasRoom(for: plaintext.count) {
            guard !uploads.isEmpty else { throw Self.noRoom }
            try await awaitUpload()
        }
        try Task.checkCancellation()
        objectCount += 1
        guard objectCount <= repository.objectsMax,
            plaintext.count < BackupLimits.objectBytesMax - 64
        else { throw tooLarge }
        let name = "\(summary.id)/\(objectCount)"
        uploads.append(
            Runtime.task { @concurrent [key, store = repository.store, progress] in
                let stored = try key?.seal(plaintext, as: name) ?? plaintext
                try await store.put(BackupRepository.data + name, stored)
                progress(stored.count)
                let object = BackupManifest.Object(size: stored.count, sha256: stored.sha256Text)
                await onStored(name, object)
                return (name, object)
            }
        )
        return name
    }

    /// Returns the names of its objects, the one with the first line first; they are never shared, nor recorded.
    private func upload(_ catalog: BackupCatalog) async throws -> [String] {
        var (lines, parts) = (ByteWriter(), [String]())
        for tenant in catalog.tenants {
            try await tenant.forEachLine { line in
                try lines.line(line)
                guard lines.count >= BackupLimits.runBytes else { return }
                parts.append(
                    try await start(exchange(&lines, with: ByteWriter()).slice) { _, _ in }
                )
            }
        }
        var (head, text) = (catalog, ByteWriter())
        head.tenants = []
        try text.line(head)
        for name in parts { try text.line(CatalogLine.part(object: name)) }
        text.slice(lines.slice)
        return [try await start(text.slice) { _, _ in }] + parts
    }

    /// Waits for the uploads, checks that every object exists, and writes the manifest and the index.
    public func finish(
        _ catalog: BackupCatalog,
        unavailable: [UInt64] = []
    ) async throws -> BackupSummary {
        let catalogObjects = try await upload(catalog)
        summary.catalog = catalogObjects[0]
        while !uploads.isEmpty { try await awaitUpload() }
        var objects: [String: BackupManifest.Object] = [:]
        for name in catalog.chunks.flatMap(\.objects) + catalogObjects {
            guard let object = uploaded[name] ?? inherited[name] else {
                preconditionFailure("a chunk is either uploaded or inherited")
            }
            objects[name] = object
        }
        guard objects.count <= repository.objectsMax else { throw tooLarge }
        if let name = try await repository.absent(among: objects).min() {
            throw CLIError(
                failure: "\(BackupRepository.data)\(name) disappeared during the backup",
                cause: "something else deletes objects from \(repository.location)",
                fix: "exclude backups/ from the store's lifecycle rules, and take the backup again"
            )
        }
        summary.tenants = catalog.tenants.count
        summary.keyspaces = catalog.tenants.reduce(0) { $0 + $1.keyspaces.count }
        summary.topics = catalog.tenants.reduce(0) { $0 + $1.topics.count }
        let omitted = catalog.tenants.flatMap { Set($0.omitted ?? []).union($0.lacking) }
        summary.omitted = omitted.isEmpty ? nil : omitted.count
        summary.unavailable = unavailable.isEmpty ? nil : unavailable
        summary.bytes = objects.values.reduce(0) { $0 + $1.size }
        summary.uploadedBytes = objects.keys.reduce(0) { $0 + (uploaded[$1]?.size ?? 0) }
        try lease.check()
        try Task.checkCancellation()
        let manifest = try BackupManifest(summary: summary, objects: objects).encoded()
        do throws(ObjectStoreError) {
            try await repository.store.put(BackupRepository.manifests + summary.id, manifest)
        } catch {
            // A write that timed out may still take effect.
            if error.isTransient || error.kind == .cancelled { lease.keepUntilExpiry() }
            throw error
        }
        // The node may have been paused before the write.
        try lease.check()
        try await repository.addToIndex(summary)
        // The next backup or deletion removes records that stay behind.
        try? await recorder.remove()
        return summary
    }

    /// Ends the uploads of a backup that has failed, and records them for the next one.
    public func suspend() async {
        for upload in uploads { upload.cancel() }
        for upload in uploads { _ = await upload.result }
        await recorder.flush()
    }

    /// Uploads in progress count generously, because they may not have taken their space yet.
    private func hasRoom(for bytes: Int) -> Bool {
        bytes + uploads.count * 2 * BackupLimits.chunkBytes <= repository.spareBytes()
    }

    /// Several callers may wait for the same upload; the first one to resume records it.
    private func awaitUpload() async throws {
        guard let oldest = uploads.first else { return }
        let (name, object) = try await withTaskCancellationHandler {
            try await oldest.value
        } onCancel: {
            oldest.cancel()
        }
        guard uploads.first == oldest else { return }
        uploads.removeFirst()
        uploaded[name] = object
    }

    private static let noRoom = CLIError(
        failure: "the backup does not fit in the node's data directory",
        cause: "it would use the disk reserve, and producers would be rejected",
        fix: "set --backup-store to another disk or a bucket, or delete older backups"
    )

    private var tooLarge: CLIError {
        CLIError(
            failure: "the backup is too large",
            cause: "on this node, a backup holds \(repository.objectsMax) objects of up to 256 MiB",
            fix: repository.objectsMax < BackupLimits.objectsMax
                ? "raise the node's --memory, or reduce the topics' retention"
                : "reduce the topics' retention, or mirror the cluster instead"
        )
    }
}

extension ByteWriter {
    fileprivate mutating func line(_ value: some Encodable) throws {
        slice(try BackupJSON.encode(value))
        byte(UInt8(ascii: "\n"))
    }
}

extension BackupRepository {
    /// The cluster's newest readable backup.
    fileprivate func latest(of owner: BackupOwner) async throws -> BackupSummary? {
        var latest: BackupSummary?
        for id in try await ids().reversed() {
            // IDs sort by the second, in which there may be several backups.
            if let latest, id.prefix(15) != latest.id.prefix(15) { break }
            if let found = try await summaries(of: [id]).readable.first, owner.mayOwn(found),
                found.created >= latest?.created ?? .min
            {
                latest = found
            }
        }
        return latest
    }
}
