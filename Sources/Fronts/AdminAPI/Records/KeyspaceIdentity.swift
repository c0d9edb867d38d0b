internal import MartletController
internal import MartletModel
internal import MartletOperations

/// A page that a cursor of one keyspace continues.
protocol KeyspacePage: Codable, SendableMetatype {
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
    func isReplaced(since expected: String) async throws(APIError) -> Bool {
        id(in: try await caller.refreshed().metadata) != expected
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
            guard parts == [""] || parts.count == 2 && parts[1] == after else {
                throw Self.foreignCursor
            }
            guard let after, after == before else { continue }
            page.nextCursor?.append("\(Self.separator)\(after)")
            return page
        }
        throw APIError(.unavailable, "the keyspace is being replaced: retry")
    }

    /// A cluster gets its identity some time after its first start or a recovery.
    private func id(in metadata: MetadataImage) -> String? {
        let qualified = metadata.tenancy[caller.identity.tenant]?.qualify(name)
        return qualified.flatMap(metadata.keyspace(named:)).map {
            metadata.identity(of: $0) ?? "\($0.group.number)"
        }
    }
}
