internal import MartletClientCore
internal import MartletController
internal import MartletEnvironment
internal import MartletModel
internal import MartletOperations

/// Tells a prefix's keyspace from one that has replaced it, by a restore or under the same name
/// (docs/design/membership.md).
struct KeyspaceHistory: Sendable {
    /// How long a replica may take to reach a revision that another has served.
    private static let catchUpLimit = Duration.seconds(1)

    private let group: GroupID

    /// Empty while it is unknown.
    private let identity: String
    private let revision: Int64

    /// The history of the keyspace that has just served a linearizable read at `revision`.
    static func current(
        of name: String,
        in backing: Backing,
        at revision: Int64,
        after known: KeyspaceHistory?
    ) async throws -> KeyspaceHistory {
        let deadline = Runtime.now + catchUpLimit
        while Runtime.now < deadline, let image = await backing.local.metadata(),
            let qualified = image.tenancy[backing.tenant]?.qualify(name),
            let record = image.keyspace(named: qualified)
        {
            // A restore in place raises the revision.
            if let known, known.group == record.group, known.revision == revision { return known }
            if let summary = try await backing.local.summaries(of: [(record, name)]).first,
                summary.revision >= revision
            {
                return KeyspaceHistory(
                    group: record.group,
                    identity: summary.identity,
                    revision: revision
                )
            }
            try await Runtime.sleep(for: .milliseconds(5))
        }
        throw ClientError.unreachable("keyspace \(name) is not available")
    }

    /// Whether the keyspace has been deleted, and is not in the trash.
    func hasEnded(on node: LocalNode) async -> Bool {
        await node.metadata().map { $0.keyspace(of: group) == nil } ?? false
    }

    func replaces(_ earlier: KeyspaceHistory) -> Bool {
        group != earlier.group
            || !identity.isEmpty && !earlier.identity.isEmpty && identity != earlier.identity
    }
}
