internal import MartletBytes
internal import MartletObjectStorage
internal import MartletTiering

/// Runs the shards' requests on the node's object store, each in a task of its own.
///
/// The tiering service bounds how many are pending, and the store how long each one takes.
struct TieringStore: RemoteStore {
    /// Objects that are deleted at a time.
    private static let deletionsMax = 8

    let store: any ObjectStore

    func submit(
        _ request: StoreRequest,
        completion: @escaping @Sendable (Result<StoreReply, TieringError>) -> Void
    ) {
        Task {
            do {
                completion(.success(try await execute(request)))
            } catch {
                let kind = (error as? ObjectStoreError)?.kind
                let isLost = kind == .notFound || kind == .invalidRange
                completion(.failure(isLost ? .damaged("\(error)") : .unavailable("\(error)")))
            }
        }
    }

    private func execute(_ request: StoreRequest) async throws -> StoreReply {
        switch request {
        case .put(let key, let bytes):
            try await store.put(key, bytes)
            return .done
        case .get(let key, let range): return .bytes(try await store.get(key, range: range))
        case .head(let key):
            let info = try await store.head(key)
            return .objects(info.map { [Self.object($0)] } ?? [], hasMore: false)
        case .list(let prefix, var after):
            // A page may be empty although more follow.
            while true {
                let limit = ObjectLimits.maxPageKeys
                let page = try await store.list(prefix: prefix, after: after, limit: limit)
                guard page.objects.isEmpty, let next = page.next, next != after else {
                    let hasMore = page.next != nil && !page.objects.isEmpty
                    return .objects(page.objects.map(Self.object), hasMore: hasMore)
                }
                after = next
            }
        case .delete(let keys):
            try await withThrowingTaskGroup(of: Void.self) { [store] group in
                for (number, key) in keys.enumerated() {
                    if number >= Self.deletionsMax { try await group.next() }
                    group.addTask { try await store.delete(key) }
                }
                try await group.waitForAll()
            }
            return .done
        }
    }

    private static func object(_ info: ObjectInfo) -> StoredObject {
        StoredObject(key: info.key, size: info.size, modifiedAt: info.modifiedMilliseconds)
    }
}
