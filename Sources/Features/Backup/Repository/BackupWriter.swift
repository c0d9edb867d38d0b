internal import MartletBytes
internal import MartletEnvironment
internal import MartletObjectStorage
internal import MartletUserInput

/// Uploads the objects of one backup, and then its manifest.
public actor BackupWriter {
    private typealias Uploaded = (name: String, object: BackupManifest.Object)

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
    private let repository: BackupRepository
    private let lease: BackupLease
    private let key: BackupKey?
    private let progress: @Sendable (Int) -> Void
    private var summary: BackupSummary
    private var uploaded: [String: BackupManifest.Object] = [:]
    private var uploads: [Task<Uploaded, any Error>] = []
    private var objectCount = 0

    /// A write that timed out may still take effect.
    private var mayHaveManifest = false

    /// Begins a backup, which builds on the cluster's latest one unless it `isFull`.
    ///
    /// It is also full if that backup cannot be read, or is encrypted with another wrapping key.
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
        let catalog = try? await reader?.catalog()
        let objects = catalog == nil ? [:] : reader?.manifest.objects ?? [:]
        let absent = objects.isEmpty ? [] : try await repository.unusable(among: objects)
        let key = wrapper.map { reader?.key ?? BackupKey(secret: $0.makeSecret()) }
        if let key { summary.key = try await wrapper?.wrap(key.secret) }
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

    /// Starts an upload once fewer than the limit are in progress, and returns the object's name.
    func upload(_ plaintext: ByteSlice) async throws -> String {
        while uploads.count >= BackupLimits.parallelTransfers || !hasRoom(for: plaintext.count) {
            guard !uploads.isEmpty else { throw Self.noRoom }
            try await awaitUpload()
        }
        try Task.checkCancellation()
        objectCount += 1
        guard objectCount <= BackupLimits.objectsMax,
            plaintext.count < BackupLimits.objectBytesMax - 64
        else { throw Self.tooLarge }
        let name = "\(summary.id)/\(objectCount)"
        uploads.append(
            Runtime.task { @concurrent [key, store = repository.store, progress] in
                let stored = try key?.seal(plaintext, as: name) ?? plaintext
                try await store.put(BackupRepository.data + name, stored)
                progress(stored.count)
                return (name, BackupManifest.Object(size: stored.count, sha256: stored.sha256Text))
            }
        )
        return name
    }

    /// Waits for the uploads, checks that every object exists, and writes the manifest and the index.
    public func finish(
        _ catalog: BackupCatalog,
        unavailable: [UInt64] = []
    ) async throws -> BackupSummary {
        summary.catalog = try await upload(try BackupJSON.encode(catalog))
        while !uploads.isEmpty { try await awaitUpload() }
        var objects: [String: BackupManifest.Object] = [:]
        for name in catalog.chunks.flatMap(\.objects) + [summary.catalog] {
            guard let object = uploaded[name] ?? inherited[name] else {
                preconditionFailure("a chunk is either uploaded or inherited")
            }
            objects[name] = object
        }
        guard objects.count <= BackupLimits.objectsMax else { throw Self.tooLarge }
        if let name = try await repository.absent(among: objects).min() {
            throw CLIError(
                failure: "\(BackupRepository.data)\(name) disappeared during the backup",
                cause: "something else deletes objects from \(repository.location)",
                fix: "exclude backups/ from the store's lifecycle rules, and take the backup again"
            )
        }
        summary.format = catalog.format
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
        mayHaveManifest = true
        do throws(ObjectStoreError) {
            try await repository.store.put(BackupRepository.manifests + summary.id, manifest)
        } catch {
            mayHaveManifest = error.isTransient || error.kind == .cancelled
            if mayHaveManifest { lease.keepUntilExpiry() }
            throw error
        }
        // The node may have been paused before the write.
        try lease.check()
        try await repository.addToIndex(summary)
        return summary
    }

    /// Deletes the uploads of a backup that has failed, and returns false if they must stay for now.
    public func abandon() async throws -> Bool {
        for upload in uploads { upload.cancel() }
        for upload in uploads { _ = await upload.result }
        let store = repository.store
        guard !mayHaveManifest, try await store.head(BackupRepository.manifests + summary.id) == nil
        else { return false }
        for number in 0..<objectCount {
            try await store.delete("\(BackupRepository.data)\(summary.id)/\(number + 1)")
        }
        return true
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

    private static let tooLarge = CLIError(
        failure: "the backup is too large",
        cause: "a backup holds \(BackupLimits.objectsMax) objects, and a catalog of 256 MiB",
        fix: "reduce the topics' retention, or mirror the cluster instead"
    )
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
