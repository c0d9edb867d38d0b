internal import MartletAPIKit
internal import MartletBytes
internal import MartletController
internal import MartletModel

/// A page that a cursor of one keyspace continues.
protocol KeyspacePage: Encodable, SendableMetatype {
    var nextCursor: String? { get set }
}

/// Tells a keyspace from earlier ones of its name, whose positions and revisions mean nothing in it.
struct KeyspaceIdentity {
    /// Precedes the ID in a cursor; base64url has no such character.
    private static let separator: Character = "."
    private static let readsMax = 3

    private static let foreignCursor = APIError(
        .conflict,
        "the cursor belongs to another keyspace, or to a deleted one of this name: start again without it"
    )

    let name: String
    let caller: Caller

    /// Call it after a read, which authorizes the caller, and which a new keyspace may have served.
    func isReplaced(since expected: String?) async throws(APIError) -> Bool {
        guard let expected else { return false }
        return id(in: try await caller.refreshed().metadata) != expected
    }

    /// Reads the page at a cursor of this keyspace, and adds the ID to the next cursor.
    ///
    /// Only an ID that the name had before and after a read is known to be that of its page.
    func page<Page: KeyspacePage>(
        at cursor: String?,
        _ read: (_ position: ByteSlice?, _ id: String?) async throws -> Page
    ) async throws -> Page {
        let parts = (cursor ?? "")
            .split(separator: Self.separator, maxSplits: 1, omittingEmptySubsequences: false)
            .map(String.init)
        let position = parts[0].isEmpty ? nil : try Cursor.bytes(of: parts[0])
        var metadata = caller.metadata
        for _ in 0..<Self.readsMax {
            let before = id(in: metadata)
            var page = try await read(position, before)
            metadata = try await caller.refreshed().metadata
            let after = id(in: metadata)
            guard parts.count == 1 || parts[1] == after else { throw Self.foreignCursor }
            guard Self.hasIDs(metadata) else { return page }
            guard let after, after == before else { continue }
            page.nextCursor?.append("\(Self.separator)\(after)")
            return page
        }
        throw APIError(.unavailable, "the keyspace is being replaced: retry")
    }

    /// False until an upgrade is finalized, because an older node would reject a request with an ID.
    private static func hasIDs(_ metadata: MetadataImage) -> Bool {
        metadata.level ?? .first >= .valueFiles && metadata.identity != nil
    }

    private func id(in metadata: MetadataImage) -> String? {
        guard Self.hasIDs(metadata) else { return nil }
        let qualified = metadata.tenancy[caller.identity.tenant]?.qualify(name)
        return qualified.flatMap(metadata.keyspace(named:)).flatMap(metadata.identity(of:))
    }
}
