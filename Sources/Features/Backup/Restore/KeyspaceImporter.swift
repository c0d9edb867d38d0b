public import MartletBytes
public import MartletClientCore
internal import MartletEtcdWire
public import MartletKeyspaceModel
public import MartletKeyspaceWire

/// Fills a new or untouched keyspace from a snapshot of any size.
///
/// The keyspace rejects reads and writes until all of the snapshot becomes visible at once. An import
/// that fails stays in that state until it is run again or aborted, or the keyspace is dropped.
public final class KeyspaceImporter {
    public struct Options: Sendable {
        /// How much to add to the snapshot's revision.
        public var revisionBump: Int64

        /// Whether all history counts as compacted, which ends the watches that resume in it.
        public var marksCompacted: Bool

        /// The placement of the keyspace, if the import creates it.
        public var policy: KeyspacePolicy?

        /// If set, the snapshot's leases are left out, and so is the history of keys with this prefix.
        ///
        /// No other key may have a lease.
        public var leasedPrefix: String?

        /// The import's ID, for a caller that may have to abort it; by default it is random.
        public var id: UInt64?

        public init(
            revisionBump: Int64 = 0,
            marksCompacted: Bool = false,
            policy: KeyspacePolicy? = nil
        ) {
            self.revisionBump = revisionBump
            self.marksCompacted = marksCompacted
            self.policy = policy
        }

        /// Why the options are invalid; nil if they are valid.
        public var problem: String? {
            guard (0...1 << 60).contains(revisionBump) else {
                return "--bump-revision must be between 1 and 2^60"
            }
            return (revisionBump > 0) == marksCompacted
                ? nil : "--bump-revision and --mark-compacted must be used together"
        }
    }

    /// The bytes of a chunk, unless it is one larger item; it fits any `--max-request-bytes`.
    private static let chunkBytesMax = 448 << 10

    /// The items of a chunk, which a node applies in a few milliseconds.
    private static let chunkItemsMax = 4_096

    /// How long one step is repeated while the cluster is unavailable or throttles the caller.
    private static let patience = Duration.seconds(60)

    /// Accompanies the following steps, if the import replaces a mirror's copy.
    public var mirror: MirrorUpdate?

    private let name: String
    private let options: Options
    private let connect: () async throws -> EtcdClient
    private let id: UInt64
    private var client: EtcdClient?
    private var decoder: KeyspaceFileDecoder?
    private var chunk = ImportChunk()
    private var chunkBytes = 0

    private init(
        _ name: String,
        _ options: Options,
        _ connect: @escaping () async throws -> EtcdClient
    ) {
        self.name = name
        self.options = options
        self.connect = connect
        id = options.id ?? .random(in: 1 ... .max)
    }

    /// Imports the snapshot that `body` writes, and creates the keyspace if it does not exist.
    ///
    /// - Parameters:
    ///   - name: The keyspace; a cluster admin names a tenant's as `TENANT/KEYSPACE`.
    ///   - options: The revision bump and the placement.
    ///   - connect: Opens a connection without a keyspace, at first and after a failure.
    ///   - body: Passes the whole snapshot to `write(_:)` or `add(_:)`.
    /// - Returns: The state of the filled keyspace.
    /// - Throws: `ClientError`, `KeyspaceFileError` if the bytes are invalid, or the error of a closure.
    public static func run(
        into name: String,
        options: Options = Options(),
        connect: @escaping () async throws -> EtcdClient,
        _ body: (KeyspaceImporter) async throws -> Void
    ) async throws -> ImportKeyspaceResponse {
        if let problem = options.problem { throw ClientError.refused(code: 3, problem) }
        let importer = KeyspaceImporter(name, options, connect)
        do {
            try await body(importer)
            let response = try await importer.finish()
            await importer.disconnect()
            return response
        } catch {
            await importer.disconnect()
            throw error
        }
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
        case .access(let record): byteCount = record.encodedLength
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
        let request = ImportKeyspaceRequest(id: id, step: .begin(header), mirror: mirror)
        let (name, policy) = (name, options.policy)
        var isCreated = false
        // A node may not know a keyspace yet that another has just created.
        try await retrying(alsoOn: 5) { client in
            do throws(ClientError) {
                _ = try await client.importStep(request, into: name)
            } catch {
                guard case .refused(5, _) = error, !isCreated, request.mirror == nil else {
                    throw error
                }
                try await client.createKeyspaceIfMissing(name, policy)
                isCreated = true
                _ = try await client.importStep(request, into: name)
            }
        }
    }

    private func flush() async throws {
        guard chunk.itemCount > 0 else { return }
        _ = try await send(.chunk(chunk))
        (chunk, chunkBytes) = (ImportChunk(sequence: chunk.sequence + 1), 0)
    }

    private func finish() async throws -> ImportKeyspaceResponse {
        try decoder?.finish()
        try await flush()
        let finish = ImportFinish(chunkCount: chunk.sequence, revisionBump: options.revisionBump)
        return try await send(.finish(finish))
    }

    private func send(_ step: ImportKeyspaceRequest.Step) async throws -> ImportKeyspaceResponse {
        let (request, name) = (ImportKeyspaceRequest(id: id, step: step, mirror: mirror), name)
        return try await retrying { try await $0.importStep(request, into: name) }
    }

    /// Repeats an idempotent call after transient errors, and a few times after the status `code`.
    private func retrying<Value>(
        alsoOn code: Int? = nil,
        _ call: (EtcdClient) async throws -> Value
    ) async throws -> Value {
        let deadline = ContinuousClock.now + Self.patience
        var pause = Duration.milliseconds(20)
        while true {
            do {
                if let client { return try await call(client) }
                client = try await connect()
                continue
            } catch {
                guard let failure = error as? ClientError, ContinuousClock.now < deadline else {
                    throw error
                }
                let isLagging = code != nil && failure.code == code && pause < .seconds(1)
                if failure.isTransient {
                    await disconnect()
                } else if !failure.isThrottled, !isLagging {
                    throw error
                }
            }
            try await Task.sleep(for: pause)
            pause = min(pause * 2, .seconds(1))
        }
    }

    private func disconnect() async {
        await client?.close()
        client = nil
    }
}

extension EtcdClient {
    /// Discards a keyspace's unfinished import, which leaves it as it was before.
    ///
    /// - Parameters:
    ///   - name: The keyspace; a cluster admin names a tenant's as `TENANT/KEYSPACE`.
    ///   - id: The only import to discard, or 0 for any.
    /// - Throws: `ClientError.refused` if there is no such keyspace or it has been written to.
    public func abortImport(_ name: String, id: UInt64 = 0) async throws(ClientError) {
        _ = try await importStep(
            ImportKeyspaceRequest(id: id, step: .abort(ImportAbort())),
            into: name
        )
    }

    /// Whether a keyspace's contents come from the import with this ID.
    public func hasFinishedImport(_ name: String, id: UInt64) async throws(ClientError) -> Bool {
        // A finished import acknowledges any step, and no other accepts this one.
        let step = ImportKeyspaceRequest(id: id, step: .finish(ImportFinish(chunkCount: .max)))
        do throws(ClientError) {
            _ = try await importStep(step, into: name)
            return true
        } catch {
            guard !error.isTransient, !error.isThrottled else { throw error }
            return false
        }
    }

    fileprivate func importStep(
        _ request: ImportKeyspaceRequest,
        into name: String
    ) async throws(ClientError) -> ImportKeyspaceResponse {
        do throws(ClientError) {
            return try await call(.importKeyspace, request, keyspace: name)
        } catch {
            // The token has expired, or belongs to a user of the connection's keyspace.
            guard error.code == 16 else { throw error }
            let rejection = error
            do throws(ClientError) {
                guard try await logInAsClusterUser() else { throw rejection }
            } catch {
                throw error.isTransient ? error : rejection
            }
        }
        return try await call(.importKeyspace, request, keyspace: name)
    }

    fileprivate func createKeyspaceIfMissing(
        _ name: String,
        _ policy: KeyspacePolicy?
    ) async throws(ClientError) {
        do throws(ClientError) {
            _ = try await createKeyspace(name, policy: policy)
        } catch {
            guard error.code == 6 else { throw error }
        }
    }
}

extension ClientError {
    /// Whether an import was rejected because its keyspace has been written to.
    public var isKeyspaceNotEmpty: Bool { code == 6 }

    fileprivate var code: Int? {
        if case .refused(let code, _) = self { code } else { nil }
    }

    fileprivate var isThrottled: Bool {
        if case .refused(_, "etcdserver: too many requests") = self { true } else { false }
    }
}
