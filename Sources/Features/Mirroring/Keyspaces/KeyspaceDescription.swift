internal import FoundationEssentials
internal import MartletClientCore
internal import MartletEtcdWire
internal import MartletModel

/// A keyspace of a Martlet cluster, or the only one of an etcd cluster.
struct KeyspaceDescription: Sendable {
    static let defaultName = "default"

    let name: String

    /// Nil for etcd.
    let summary: KeyspaceSummary?

    var residency: Residency { Residency(summary?.policy?.regions ?? []) }

    /// The keyspaces of the cluster that `client` is connected to, by name, without other tenants'.
    static func all(on client: any KeyspaceAPI) async throws -> [String: KeyspaceDescription] {
        guard let summaries = try await client.keyspacesIfSupported() else {
            return [defaultName: KeyspaceDescription(name: defaultName, summary: nil)]
        }
        return Dictionary(
            summaries.filter { !$0.name.contains("/") }.map {
                ($0.name, KeyspaceDescription(name: $0.name, summary: $0))
            }
        ) { $1 }
    }

    /// Nil for etcd, and for a Martlet cluster that has no random identity yet.
    var incarnation: String? { summary.flatMap { $0.identity.isEmpty ? nil : $0.identity } }

    /// Names the cluster and the keyspace's group, which a rebuilt cluster can repeat.
    func identity(_ header: ResponseHeader) -> String {
        "\(String(header.clusterID, radix: 16))/\(summary?.group ?? 0)"
    }

    /// The next attempt finds out whether it was replaced, or has gained an identity by an upgrade.
    func requireSame(as current: KeyspaceDescription?) throws {
        guard current?.summary?.group == summary?.group, current?.incarnation == incarnation else {
            throw MirrorError.blocked("the source's identity has changed")
        }
    }

    /// Checks that this keyspace, which `client` reads, can have the checkpoint's history; returns its revision.
    ///
    /// It reads one key. `HistoryCheck` compares the others.
    func verify(_ checkpoint: KeyspaceCheckpoint, on client: any KeyspaceAPI) async throws -> Int64
    {
        let header = try await client.currentHeader()
        guard incarnation != nil || checkpoint.incarnation == nil || summary == nil else {
            throw MirrorError.blocked("the source does not report the keyspace's identity")
        }
        guard identity(header) == checkpoint.source,
            checkpoint.incarnation == nil || checkpoint.incarnation == incarnation
        else { throw MirrorError.keyspaceReplaced }
        guard header.revision >= checkpoint.newestRevision else {
            throw MirrorError.keyspaceRewound
        }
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

extension ClusterAddress.Port {
    func keyspaces() async throws -> [String: KeyspaceDescription] {
        try await withEtcd { try await KeyspaceDescription.all(on: $0) }
    }
}

extension Error {
    var isCompaction: Bool {
        self is RevisionFeed.Compacted || failureReason == .compacted
    }
}

extension MirrorError {
    static let keyspaceMissing = MirrorError.blocked("the source has no such keyspace")

    static let valueTooLarge = MirrorError.blocked(
        "a key and its value are too large for the target: raise its --max-request-bytes above the source's, "
            + "and its --memory to 64 times that"
    )

    /// A copy cannot shrink while it is full, since each of its writes also stores the checkpoint.
    static func targetFull(_ error: any Error) -> MirrorError {
        .blocked(
            "\(explain(error)): make room on the target; or shrink and compact the source, and "
                + "drop and purge the copy, which starts it again"
        )
    }

    static let checkpointUnreadable = MirrorError.blocked(
        "the checkpoint was changed, or is from a newer version of Martlet"
    )

    static let keyspaceNotEmpty = MirrorError.blocked(
        "the target has keys and is not a mirror: copy to another keyspace with --keyspaces SOURCE=TARGET"
    )

    static let keyspaceWritten = MirrorError.blocked(
        "another client has written to the target: promote it, or delete all its keys to copy them again"
    )

    static let keyspaceReplaced = MirrorError.blocked(
        "the target is a copy of another keyspace, so the source's was created again, restored or is in another "
            + "cluster: promote the copy, or copy to another keyspace"
    )

    static func keyspaceUnverified(keys: Int) -> MirrorError {
        .blocked(
            "the source has compacted the copy's revision, so a restore cannot be ruled out, and catching up "
                + "would delete or overwrite keys (\(keys)): if it was not restored, run the mirror with "
                + "--resync-keyspaces; otherwise promote the copy"
        )
    }

    static let keyspaceRewound = MirrorError.blocked(
        "the source has lost revisions that are copied, as after a restore: promote the copy, or copy to "
            + "another keyspace"
    )
}
