internal import MartletAPIKit
internal import MartletBytes
internal import MartletController
internal import MartletModel

/// A page that a cursor of one keyspace continues.
protocol KeyspacePage {
    var nextCursor: String? { get set }
}

/// Tells a keyspace from earlier ones of its name, whose positions and revisions mean nothing in it.
struct KeyspaceIdentity {
    /// Precedes the ID in a cursor; base64url has no such character.
    private static let separator: Character = "."

    let name: String
    let caller: Caller

    /// The ID to give to clients; nil if this node has only just heard of the keyspace.
    ///
    /// It is also nil until an upgrade is finalized, because an older node would reject it.
    var publishedID: String? {
        caller.metadata.level ?? .first >= .valueFiles ? id(in: caller.metadata) : nil
    }

    /// Call it after a read, which authorizes the caller, and which a new keyspace may have served.
    func isReplaced(since expected: String?) async throws(APIError) -> Bool {
        guard let expected else { return false }
        return id(in: try await caller.refreshed().metadata) != expected
    }

    /// Reads the page at a cursor of this keyspace, and adds the ID to the next cursor.
    func page<Page: KeyspacePage>(
        at cursor: String?,
        _ read: (_ position: ByteSlice?) async throws -> Page
    ) async throws -> Page {
        let parts = (cursor ?? "")
            .split(separator: Self.separator, maxSplits: 1, omittingEmptySubsequences: false)
            .map(String.init)
        var page = try await read(parts[0].isEmpty ? nil : Cursor.bytes(of: parts[0]))
        guard try await !isReplaced(since: parts.dropFirst().first) else {
            throw APIError(
                .conflict,
                "the cursor belongs to another keyspace, or to a deleted one of this name: start again without it"
            )
        }
        if let publishedID { page.nextCursor?.append("\(Self.separator)\(publishedID)") }
        return page
    }

    private func id(in metadata: MetadataImage) -> String? {
        let qualified = metadata.tenancy[caller.identity.tenant]?.qualify(name)
        return qualified.flatMap(metadata.keyspace(named:)).map { "\($0.group.number)" }
    }
}
