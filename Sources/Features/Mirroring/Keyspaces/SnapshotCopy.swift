internal import MartletBackup
internal import MartletClientCore
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletFormats
internal import MartletModel
internal import MartletSystemEnvironment

/// Replaces a copy that keeps revisions with a snapshot of its source, which becomes visible at once.
struct SnapshotCopy {
    /// A revision does not fit into one request, and a part of one must never be visible.
    struct Needed: Error {}

    let source: any KeyspaceAPI
    let isEtcd: Bool
    let name: String

    func run(into target: inout KeyspaceTarget, at port: ClusterAddress.Port) async throws {
        let connect = {
            try await EtcdClient.connect(to: port.endpoints.shuffled(), port.access())
        }
        let state = try await KeyspaceImporter.run(into: name, connect: connect) { [target] in
            try await fill($0, replacing: target)
        }
        try target.adopt(state)
    }

    /// Sends the snapshot without showing it, and returns the request that does.
    func stage(in target: KeyspaceTarget) async throws -> ImportKeyspaceRequest {
        try await KeyspaceImporter.stage(in: name, on: target.client) {
            try await fill($0, replacing: target)
        }
    }

    private func fill(_ importer: KeyspaceImporter, replacing target: KeyspaceTarget) async throws {
        var checkpoint: KeyspaceCheckpoint = target.checkpoint
        let start: Int64 = wallTime()
        importer.mirror = MirrorUpdate(expectedCheckpoint: target.storedCheckpoint)
        let isPartition: Bool = name.isPartitionName
        try await forEachItem { item in
            switch item {
            case .header(let header): checkpoint.revision = header.revision
            case .version(let version) where isPartition && version.key.isWatchRow: return
            case .version(let version) where !version.isTombstone:
                checkpoint.lastPut = version.revision
            case .version, .lease: break
            // No watch reports changes of users, so a copy would revive revoked permissions.
            case .access: return
            }
            try await importer.add(item)
        }
        (checkpoint.phase, checkpoint.problem) = (.following, nil)
        (checkpoint.sourceRevision, checkpoint.time) = (checkpoint.revision, start)
        importer.mirror?.checkpoint = try checkpoint.encoded
    }

    private func forEachItem(_ receive: (SnapshotItem) async throws -> Void) async throws {
        guard isEtcd else {
            var decoder = KeyspaceFileDecoder()
            try await download { for item in try decoder.append($0) { try await receive(item) } }
            return try decoder.finish()
        }
        // The pages of etcd's database are in no order.
        let file = try await downloadToFile()
        var snapshot = try EtcdSnapshot(byteCount: file.byteCount) {
            (offset, count) throws(EtcdSnapshotError) in
            do { return try file.read(at: offset, count: count) } catch {
                throw .unreadable("\(error)")
            }
        }
        guard snapshot.hasDigest else { throw ClientError.invalidResponse("incomplete snapshot") }
        while let item = try snapshot.next() { try await receive(item) }
    }

    private func downloadToFile() async throws -> ScratchFile {
        do {
            let file = try ScratchFile(in: ScratchFile.defaultDirectory)
            try await download { try file.append($0) }
            return file
        } catch let error as DiskError {
            throw MirrorError.blocked(
                "cannot write a temporary file (\(error)): set TMPDIR to another directory"
            )
        }
    }

    private func download(_ receive: (ByteSlice) async throws -> Void) async throws {
        try await source.stream(SnapshotRequest()) { (response: SnapshotResponse) in
            try await receive(response.blob)
        }
    }
}
