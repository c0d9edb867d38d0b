public import MartletClientCore
internal import MartletEnvironment
internal import MartletEtcdWire
public import MartletFormats
public import MartletModel
internal import MartletResilience

/// Fills a new or untouched keyspace from a snapshot of any size.
///
/// The keyspace rejects reads and writes until all of the snapshot becomes visible at once. An import
/// that fails stays in that state until it is run again or aborted, or the keyspace is dropped.
public final class KeyspaceImporter {
    public struct Options: Sendable {
        /// Unless it is 0, the revision rises by at least this and to the `IdentifierClock`'s.
        ///
        /// All history is then compacted, which ends the watches that resume in it.
        public var minimumBump: Int64 = 0

        /// The placement of the keyspace, if the import creates it.
        public var policy: KeyspacePolicy?

        /// If set, the snapshot's leases are left out, and so is the history of keys with this prefix.
        ///
        /// No other key may have a lease.
        public var leasedPrefix: String?

        /// Whether the snapshot's etcd users and roles are left out.
        public var omitsAccess: Bool = false

        /// The import's ID, for a caller that may have to abort it; by default it is random.
        public var id: UInt64?

        public init(policy: KeyspacePolicy? = nil) { self.policy = policy }

        /// Why etcdutl's options are invalid; nil if they are valid.
        public static func problem(ofBump bump: Int64, compacts: Bool) -> String? {
            guard (0...1 << 60).contains(bump) else {
                return "--bump-revision must be between 0 and 2^60"
            }
            return bump == 0 && compacts ? "--mark-compacted cannot keep the history" : nil
        }
    }

    /// The bytes of a chunk, unless it is one larger item; it fits any `--max-request-bytes`.
    private static let chunkBytesMax = 448 << 10

    /// The items of a chunk, which a node applies in a few milliseconds.
    private static let chunkItemsMax = 4_096

    /// How long one step is repeated while the cluster is unavailable or throttles the caller.
    private static let timeout = Duration.seconds(60)
    private static let backoff = Backoff.exponential(
        initial: .milliseconds(20),
        maximum: .seconds(1),
        jitter: 0
    )

    /// How often a node is asked for a keyspace that it may not have heard of yet; about a second.
    private static let notFoundAttempts = 7

    /// Accompanies the following steps, if the import replaces a mirror's copy.
    public var mirror: MirrorUpdate?

    /// The revision in the snapshot's header, once that has been added.
    private var snapshotRevision: Int64 = 0

    private let name: String
    private let options: Options
    private let target: any ImportTarget
    private let id: UInt64
    private var decoder: KeyspaceFileDecoder?
    private var chunk = ImportChunk()
    private var chunkBytes = 0

    init(_ name: String, _ options: Options, _ target: any ImportTarget) {
        self.name = name
        self.options = options
        self.target = target
        id = options.id ?? Runtime.random(in: 1...UInt64.max)
    }

    /// Imports the snapshot that `body` writes, and creates the keyspace if it does not exist.
    ///
    /// - Parameters:
    ///   - name: The keyspace; a cluster admin names a tenant's as `TENANT/KEYSPACE`.
    ///   - options: The revision bump and the placement.
    ///   - api: The node's operations, without a selected keyspace.
    ///   - body: Passes the whole snapshot to `write(_:)` or `add(_:)`.
    /// - Returns: The state of the filled keyspace.
    /// - Throws: `ClientError`, `KeyspaceFileError` if the bytes are invalid, or the error of a closure.
    @discardableResult
    public static func run(
        into name: String,
        options: Options,
        on api: any KeyspaceAPI,
        _ body: (KeyspaceImporter) async throws -> Void
    ) async throws -> ImportKeyspaceResponse {
        try await KeyspaceImporter(name, options, LocalImportTarget(api: api)).run(body)
    }

    /// Like `run`, but returns the request that makes the snapshot visible instead of sending it.
    public static func stage(
        in name: String,
        on api: any KeyspaceAPI,
        _ body: (KeyspaceImporter) async throws -> Void
    ) async throws -> ImportKeyspaceRequest {
        let importer = KeyspaceImporter(name, Options(), LocalImportTarget(api: api))
        let finish: ImportKeyspaceRequest.Step = try await importer.stage(body)
        return ImportKeyspaceRequest(id: importer.id, step: finish, mirror: importer.mirror)
    }

    func run(_ body: (KeyspaceImporter) async throws -> Void) async throws -> ImportKeyspaceResponse
    {
        try await send(stage(body))
    }

    private func stage(
        _ body: (KeyspaceImporter) async throws -> Void
    ) async throws -> ImportKeyspaceRequest.Step {
        try await body(self)
        try decoder?.finish()
        try await flush()
        let next = IdentifierClock.next(after: snapshotRevision, at: Runtime.wallMilliseconds)
        let bump = options.minimumBump == 0 ? 0 : max(options.minimumBump, next - snapshotRevision)
        return .finish(ImportFinish(chunkCount: chunk.sequence, revisionBump: bump))
    }

    /// Adds the next bytes of a file that `Maintenance.Snapshot` has sent, its digest included.
    public func write(_ bytes: ByteSlice) async throws {
        if decoder == nil { decoder = KeyspaceFileDecoder() }
        for item in try decoder?.append(bytes) ?? [] { try await add(item) }
    }

    /// Adds the next item of a snapshot.
    public func add(_ item: SnapshotItem) async throws {
        let byteCount: Int
        switch item {
        case .header(let header): return try await begin(header)
        case .lease(let lease):
            guard options.leasedPrefix == nil else { return }
            byteCount = lease.encodedLength
        case .access(let record):
            guard !options.omitsAccess else { return }
            byteCount = record.encodedLength
        case .version(let version):
            if let prefix = options.leasedPrefix, version.key.array.starts(with: prefix.utf8) {
                return
            }
            byteCount = version.encodedLength
        }
        if chunkBytes + byteCount > Self.chunkBytesMax || chunk.itemCount == Self.chunkItemsMax {
            try await flush()
        }
        chunk.append(item)
        chunkBytes += byteCount
    }

    private func begin(_ header: ImportBegin) async throws {
        snapshotRevision = header.revision
        var mayCreate = mirror == nil
        try await Retry.run(
            attempts: Self.notFoundAttempts,
            backoff: Self.backoff,
            while: { (error: any Error) in error.failureReason == .notFound }
        ) {
            do {
                _ = try await send(.begin(header))
            } catch  where error.failureReason == .notFound && mayCreate {
                try await createIfMissing()
                mayCreate = false
                _ = try await send(.begin(header))
            }
        }
    }

    private func createIfMissing() async throws {
        do {
            _ = try await perform { try await $0.createKeyspace(name, policy: options.policy) }
        } catch {
            guard error.failureReason == .alreadyExists else { throw error }
        }
    }

    private func flush() async throws {
        guard chunk.itemCount > 0 else { return }
        _ = try await send(.chunk(chunk))
        (chunk, chunkBytes) = (ImportChunk(sequence: chunk.sequence + 1), 0)
    }

    private func send(_ step: ImportKeyspaceRequest.Step) async throws -> ImportKeyspaceResponse {
        let request = ImportKeyspaceRequest(id: id, step: step, mirror: mirror)
        return try await perform { try await $0.call(request, keyspace: name) }
    }

    /// Repeats an idempotent call after transient errors.
    private func perform<Value>(
        _ call: (any KeyspaceAPI) async throws -> Value
    ) async throws -> Value {
        try await Retry.run(
            for: Self.timeout,
            backoff: Self.backoff,
            while: { (error: any Error) in (error as? ClientError)?.isRetriable == true }
        ) {
            try await target.perform(call)
        }
    }
}

/// The cluster that an import writes to.
protocol ImportTarget {
    /// Makes one attempt at a call.
    func perform<Value>(_ call: (any KeyspaceAPI) async throws -> Value) async throws -> Value
}

private struct LocalImportTarget: ImportTarget {
    let api: any KeyspaceAPI

    func perform<Value>(_ call: (any KeyspaceAPI) async throws -> Value) async throws -> Value {
        try await call(api)
    }
}

extension KeyspaceAPI {
    /// Whether the keyspace's contents come from the import with this ID.
    public func hasFinishedImport(_ id: UInt64) async throws(ClientError) -> Bool {
        // A finished import acknowledges any step, and no other accepts this one.
        do throws(ClientError) {
            try await call(
                ImportKeyspaceRequest(id: id, step: .finish(ImportFinish(chunkCount: .max)))
            )
            return true
        } catch {
            // Only the keyspace's own verdict counts: after a wrong "no", a resumed job replaces it again.
            guard [.alreadyExists, .aborted, .failedPrecondition, .invalid].contains(error.reason)
            else { throw error }
            return false
        }
    }
}

extension ClientError {
    fileprivate var isRetriable: Bool { isTransient || reason == .throttled }
}
