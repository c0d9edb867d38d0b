internal import MartletCheckers
internal import MartletController
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletModel

/// Fills a keyspace as a mirror that keeps its source's revisions does, and promotes it after the faults.
///
/// Each revision's write follows from its number, so the history shows a lost, repeated or foreign one.
final class RevisionMirrorWorkload: SimulationComponent, SimulatedFeature {
    private static let name = "mirror"
    private static let keyCount: Int64 = 3

    let context: SimulationContext
    private let cluster: Cluster
    private let administrator: EtcdClient
    private let mirror: EtcdClient
    private var acknowledged: Int64 = 1
    private(set) var unfinishedWork: String? = "the mirror is not promoted"

    init(_ host: NodeHost, network: ClientNetwork) {
        context = host.context
        cluster = host.cluster
        administrator = EtcdClient(network, name: "mirror administrator")
        mirror = EtcdClient(network, name: "mirror", keyspace: Self.name)
    }

    func start() {
        context.tasks.spawn { [self] in
            while cluster.leaderMetadata?.keyspace(named: Self.name) == nil {
                let request = CreateKeyspaceRequest(name: Self.name)
                administrator.send(.createKeyspace, request, to: cluster.anyReachableNode)
                try await Runtime.sleep(for: .milliseconds(200))
            }
            while unfinishedWork != nil {
                try await Runtime.sleep(for: .milliseconds(Runtime.random(in: 1...100)))
                if let revision = try await checkedRevision() { try await advance(from: revision) }
            }
        }
    }

    private static func version(at revision: Int64) -> ImportedVersion {
        let (round, slot) = (revision - 2).quotientAndRemainder(dividingBy: keyCount)
        return ImportedVersion(
            revision: revision,
            key: ByteSlice("key \(slot)"),
            value: ByteSlice("value of revision \(revision)"),
            createRevision: slot + 2,
            version: round + 1
        )
    }

    /// A checkpoint is the revision that the keyspace has reached.
    private func advance(from revision: Int64) async throws {
        let checkpoint = ByteSlice("\(revision)")
        if revision == 1 { _ = try await send(MirrorUpdate(checkpoint: checkpoint)) }
        let update = MirrorUpdate(
            expectedCheckpoint: checkpoint,
            checkpoint: ByteSlice("\(revision + 1)"),
            versions: [Self.version(at: revision + 1)],
            promote: !isFaulty
        )
        if let response = try await send(update) { acknowledged = response.revision }
    }

    private func send(_ update: MirrorUpdate) async throws -> ImportKeyspaceResponse? {
        let request = ImportKeyspaceRequest(mirror: update)
        return try await mirror.response(to: request, from: cluster.anyReachableNode)
    }

    /// Reads the history of one key, and returns the keyspace's revision unless it has been promoted.
    private func checkedRevision() async throws -> Int64? {
        let key = Self.version(at: Runtime.random(in: 2...Self.keyCount + 1)).key
        let request = HistoryRequest(key: key, query: .versions(VersionsQuery()))
        guard let page = try await mirror.response(to: request, from: cluster.anyReachableNode)
        else { return nil }
        let written = stride(from: page.revision, to: 1, by: -1).map(Self.version)
        let expected = written.filter { $0.key == key }.map(\.value)
        let found = page.versions.compactMap(\.kv?.value)
        guard page.revision >= acknowledged, found == expected else {
            throw Violation(
                .strictSerializability,
                "the mirror reached revision \(acknowledged), and at \(page.revision) has "
                    + "\(found.map(\.text)) for \(key.text)"
            )
        }
        guard page.revision > 1, !page.isMirror else { return page.revision }
        mark(.mirrorPromoted)
        unfinishedWork = nil
        return nil
    }
}
