internal import MartletClientCore
internal import MartletEnvironment
internal import MartletHost
public import MartletModel
internal import MartletRemote

/// Reads one backup, and checks every object against the manifest.
public struct BackupReader: Sendable {
    public let manifest: BackupManifest
    private let repository: BackupRepository
    private(set) var key: BackupKey?

    private var id: String { manifest.summary.id }

    /// Reads the manifest, and unwraps the data key if the backup has one and `wrapper` is given.
    public init(
        _ id: String,
        in repository: BackupRepository,
        wrapper: (any KeyUnwrapper)?
    ) async throws {
        self.repository = repository
        manifest = try await repository.manifest(id)
        if let wrapped = manifest.summary.key, let wrapper {
            key = BackupKey(secret: try await wrapper.unwrap(wrapped, of: id))
        }
    }

    /// The partitions or keyspaces that may be read at once.
    public var transfers: Int { repository.transfers }

    /// Whether the contents can be read; otherwise only the checksums can be verified.
    public var isUnlocked: Bool { key != nil || manifest.summary.key == nil }

    /// `narrow` gets some offsets of a group at a time, and returns those that are needed, or nil for no group.
    ///
    /// Only groups can make a catalog large. Before format 3 it was one line, and is returned whole.
    public func catalog(
        narrowingGroups narrow: ([BackupCatalog.GroupOffset]) -> [BackupCatalog.GroupOffset]? = {
            $0
        }
    ) async throws -> BackupCatalog {
        let invalid = CLIError.damagedBackup(id, "its catalog is invalid")
        let texts = try await lines(of: manifest.summary.catalog)
        guard var catalog = BackupJSON.decode(BackupCatalog.self, from: texts.first ?? .empty)
        else {
            throw invalid
        }
        func add(_ texts: some Sequence<ByteSlice>, followsParts: Bool) async throws {
            for text in texts {
                var line = BackupJSON.decode(CatalogLine.self, from: text)
                if followsParts, case .part(let name) = line {
                    try await add(lines(of: name), followsParts: false)
                    continue
                }
                if case .group(let id, let isShared, let offsets) = line {
                    guard let needed = narrow(offsets) else { continue }
                    line = .group(id: id, isShared: isShared, offsets: needed)
                }
                guard let line, catalog.add(line) else { throw invalid }
            }
        }
        try await add(texts.dropFirst(), followsParts: true)
        guard catalog.chunks.flatMap(\.objects).allSatisfy({ manifest.objects[$0] != nil }) else {
            throw invalid
        }
        return catalog
    }

    public func catalogWithoutGroups() async throws -> BackupCatalog {
        try await catalog { _ in nil }
    }

    private func lines(of name: String) async throws -> [ByteSlice] {
        try await read(name).array.split(separator: UInt8(ascii: "\n")).map { ByteSlice(Array($0)) }
    }

    /// The stored bytes of these chunks.
    public func size(of chunks: [BackupCatalog.Chunk]) -> Int {
        chunks.reduce(0) { $0 + (manifest.objects[$1.object]?.size ?? 0) }
    }

    /// Downloads and checks the objects of `chunks`, or all objects, and reports each one's size.
    ///
    /// - Throws: `CLIError`, which names the first damaged objects and counts the rest.
    public func verify(
        _ chunks: [BackupCatalog.Chunk]? = nil,
        progress: @escaping @Sendable (Int) -> Void = { _ in }
    ) async throws {
        let names = Set(chunks?.map(\.object) ?? Array(manifest.objects.keys)).sorted()
        let problems = try await names.concurrentMap(limit: transfers) {
            (name) -> [String] in
            do {
                progress(try await (isUnlocked ? read(name) : stored(name)).count)
                return []
            } catch let error as CLIError {
                return [error.cause]
            }
        }
        try report(problems.flatMap(\.self))
    }

    /// Checks that the objects of `chunks` exist with their sizes, without downloading them.
    public func checkPresence(of chunks: [BackupCatalog.Chunk]) async throws {
        let names = Set(chunks.map(\.object))
        let absent = try await repository.absent(
            among: manifest.objects.filter { names.contains($0.key) }
        )
        try report(absent.sorted().map { "\(BackupRepository.data)\($0) is missing or truncated" })
    }

    /// Passes each chunk's plaintext to `body` in order, while the next ones are downloaded.
    ///
    /// While other readers keep the cluster busy, it reads ahead only if the store is the slower side.
    public func forEach(
        _ chunks: some Sequence<BackupCatalog.Chunk>,
        sharesCluster: () -> Bool = { false },
        _ body: (BackupCatalog.Chunk, ByteSlice) async throws -> Void
    ) async throws {
        var upcoming = chunks.makeIterator()
        var downloads:
            [(chunk: BackupCatalog.Chunk, task: Task<(ByteSlice, Duration), any Error>)] = []
        var isStoreSlower = false
        defer { for download in downloads { download.task.cancel() } }
        while true {
            try Task.checkCancellation()
            let depth =
                isStoreSlower || !sharesCluster() ? min(BackupLimits.readAhead, transfers) : 1
            while downloads.count < depth, let chunk = upcoming.next() {
                let began = Runtime.now
                let download = Runtime.task {
                    let bytes = try await read(chunk.object)
                    return (bytes, began.duration(to: .now))
                }
                downloads.append((chunk, download))
            }
            guard !downloads.isEmpty else { return }
            let (chunk, task) = downloads.removeFirst()
            let (bytes, downloadTime) = try await withTaskCancellationHandler {
                try await task.value
            } onCancel: {
                task.cancel()
            }
            let start = Runtime.now
            try await body(chunk, bytes)
            isStoreSlower = downloadTime > start.duration(to: .now)
        }
    }

    private func report(_ problems: [String]) throws(CLIError) {
        guard !problems.isEmpty else { return }
        let more = problems.count - BackupLimits.reportedObjectsMax
        let named = problems.prefix(BackupLimits.reportedObjectsMax).joined(separator: "; ")
        throw .damagedBackup(id, named + (more > 0 ? "; and \(more) more objects" : ""))
    }

    func read(_ name: String) async throws -> ByteSlice {
        guard let wrapped = manifest.summary.key else { return try await stored(name) }
        guard let key else {
            throw CLIError(
                failure: "backup \(id) is encrypted, but no key is configured",
                cause: "its data key is wrapped by \(wrapped.wrapper) \(wrapped.wrappingKey)",
                fix: "start the nodes with the --encryption-* settings of the node that took it"
            )
        }
        guard let plaintext = key.open(try await stored(name), as: name) else {
            throw CLIError.damagedBackup(id, "\(BackupRepository.data)\(name) fails authentication")
        }
        return plaintext
    }

    private func stored(_ name: String) async throws -> ByteSlice {
        let path = BackupRepository.data + name
        guard let object = manifest.objects[name], let bytes = try await repository.read(path)
        else {
            throw CLIError.damagedBackup(id, "\(path) is missing")
        }
        guard bytes.count == object.size else {
            throw CLIError.damagedBackup(
                id,
                "\(path) has \(bytes.count) bytes instead of \(object.size)"
            )
        }
        guard bytes.sha256Text == object.sha256 else {
            // A reader may lack write access, which must not hide the damage from its caller.
            try? await repository.store.put(BackupRepository.corrupt + name, ByteSlice(id))
            throw CLIError.damagedBackup(id, "\(path) has the wrong checksum")
        }
        return bytes
    }
}
