internal import FoundationEssentials
internal import MartletBytes
internal import MartletClientCore
internal import MartletKeyspaceModel

/// A keyspace of a Martlet cluster, or the only one of an etcd cluster.
struct KeyspaceDescription: Sendable {
    static let defaultName = "default"

    let name: String

    /// Nil for etcd.
    let summary: KeyspaceSummary?

    var residency: Residency { Residency(summary?.policy?.regions ?? []) }

    /// The keyspaces of the cluster that `client` is connected to, by name, without other tenants'.
    static func all(on client: EtcdClient) async throws -> [String: KeyspaceDescription] {
        guard let summaries = try await client.keyspacesIfSupported() else {
            return [defaultName: KeyspaceDescription(name: defaultName, summary: nil)]
        }
        return Dictionary(
            summaries.filter { !$0.name.contains("/") }.map {
                ($0.name, KeyspaceDescription(name: $0.name, summary: $0))
            }
        ) { $1 }
    }

    /// Names the cluster and this incarnation of the keyspace.
    func identity(_ header: ResponseHeader) -> String {
        "\(String(header.clusterID, radix: 16))/\(summary?.group ?? 0)"
    }

    /// Checks that this keyspace, which `client` reads, has the history of the checkpoint; returns its revision.
    func verify(_ checkpoint: KeyspaceCheckpoint, on client: EtcdClient) async throws -> Int64 {
        let header = try await client.currentHeader()
        guard identity(header) == checkpoint.source else { throw MirrorError.keyspaceReplaced }
        guard header.revision >= checkpoint.revision else { throw MirrorError.keyspaceRewound }
        guard let probe = checkpoint.probe else { return header.revision }
        do {
            let request = RangeRequest(
                key: ByteSlice([UInt8](probe.key)),
                revision: probe.revision,
                keysOnly: true
            )
            guard try await client.range(request).kvs.first?.modRevision == probe.revision else {
                throw MirrorError.keyspaceRewound
            }
        } catch {
            guard error.isCompaction else { throw error }
        }
        return header.revision
    }
}

extension Error {
    var isCompaction: Bool {
        self is RevisionFeed.Compacted || isEtcdRejection("has been compacted")
    }
}

extension MirrorError {
    static let keyspaceMissing = MirrorError.blocked("the source has no such keyspace")

    static let keyspaceNotEmpty = MirrorError.blocked(
        "the target has keys and is not a mirror: copy to another keyspace with --keyspaces SOURCE=TARGET"
    )

    static let keyspaceWritten = MirrorError.blocked(
        "another client has written to the target: promote it, or delete all its keys to copy them again"
    )

    static let keyspaceReplaced = MirrorError.blocked(
        "the target is a copy of another keyspace, so the source's was created again or is in another "
            + "cluster: promote the copy, or copy to another keyspace"
    )

    static let keyspaceRewound = MirrorError.blocked(
        "the source has lost revisions that are copied, as after a restore: promote the copy, or copy to "
            + "another keyspace"
    )
}
