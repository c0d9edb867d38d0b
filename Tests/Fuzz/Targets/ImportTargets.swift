import MartletEtcdWire
import MartletKeyspace
import MartletModel

@testable import MartletGroups
@testable import MartletMirroring

/// Snapshots that a user imports, and the steps that a client sends of them.
///
/// Their corpora are files that etcd and Martlet have saved, so they have no samples.
extension FuzzTarget {
    static let importTargets: [FuzzTarget] = [
        // A version is some hundred bytes in two trees, and an empty message two bytes on the wire.
        FuzzTarget("etcd-snapshot", bytesPerByte: 512, samples: { [] }, etcdSnapshot),
        FuzzTarget("keyspace-import", bytesPerByte: 512, samples: { [] }, keyspaceImport),
    ]

    /// As it came, and as whole pages whose first meta page has the right checksum.
    private static func etcdSnapshot(_ input: ByteSlice, _ run: FuzzRun) {
        _ = run.decoding { try? items(ofEtcd: input) }
        guard input.count >= 512 else { return }
        var checksum = ByteWriter()
        checksum.integer(BoltFile.checksum(of: input[16..<72]))
        let end = input.count - input.count % 512
        let sealed = ByteSlice.joined([input[0..<72], checksum.slice, input[80..<end]])
        if let items = run.decoding({ try? items(ofEtcd: sealed) }) { apply(items, run) }
    }

    private static func items(ofEtcd file: ByteSlice) throws -> [SnapshotItem] {
        var snapshot = try EtcdSnapshot(byteCount: file.count) { offset, count in
            file[min(offset, file.count)..<min(offset + count, file.count)]
        }
        var items: [SnapshotItem] = []
        while let item = try snapshot.next() { items.append(item) }
        return items
    }

    /// The input is a saved keyspace without its digest.
    private static func keyspaceImport(_ input: ByteSlice, _ run: FuzzRun) {
        var (whole, split) = (KeyspaceFileDecoder(), KeyspaceFileDecoder())
        guard let items = run.decoding({ try? whole.append(input) }) else { return }
        let again = (0..<input.count).flatMap { (try? split.append(input[$0..<$0 + 1])) ?? [] }
        run.expect(again == items, "the file decodes differently byte by byte")
        apply(items, run)
    }

    private static func reload(_ keyspace: Keyspace) throws -> Keyspace? {
        var chunks = KeyspaceChunks(keyspace, forThisCluster: true)
        var assembler = KeyspaceAssembler()
        while let chunk = chunks.next() {
            var reader = ByteReader(chunk)
            guard let kind = SnapshotChunkKind(rawValue: try reader.byte()) else { return nil }
            try assembler.receive(kind, &reader)
        }
        return assembler.keyspace
    }

    /// Imports the items and writes again, on a replica that reloads its snapshot and one that does not.
    private static func apply(_ items: [SnapshotItem], _ run: FuzzRun) {
        guard case .header(let header) = items.first else { return }
        var chunk = ImportChunk()
        for item in items.dropFirst() { chunk.append(item) }
        let steps: [ImportKeyspaceRequest.Step] = [
            .begin(header), .chunk(chunk), .finish(ImportFinish(chunkCount: 1)),
        ]
        var commands = steps.map {
            KeyspaceCommand.importKeyspace(ImportKeyspaceRequest(id: 1, step: $0))
        }
        if let last = chunk.versions.last {
            commands += [
                .leaseGrant(LeaseGrantRequest(ttl: 5, id: last.lease)),
                .leaseRevoke(LeaseRevokeRequest(id: last.lease)), .put(PutRequest(key: last.key)),
                .compact(CompactionRequest(revision: header.revision)),
            ]
        }
        var (steady, reloading) = (Keyspace(), Keyspace())
        for command in commands {
            let result = steady.apply(command, at: .zero, by: .server)
            run.expect(
                reloading.apply(command, at: .zero, by: .server) == result,
                "replicas answer differently"
            )
            guard let reloaded = try? reload(reloading) else {
                return run.expect(false, "a replica cannot load its snapshot")
            }
            reloading = reloaded
        }
        run.expect(steady.contentHash == reloading.contentHash, "replicas have diverged")
    }
}
