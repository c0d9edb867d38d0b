internal import MartletModel
internal import MartletNodeRuntime
internal import MartletRemote

/// Runs the shards' requests on the node's object store, each in a task of its own.
///
/// The tiering service bounds how many are pending, and the store how long each one takes.
struct TieringStore: RemoteStore {
    let store: any ObjectStore

    func submit(
        _ request: StoreRequest,
        completion: @escaping @Sendable (Result<StoreReply, TieringError>) -> Void
    ) {
        Task {
            do throws(ObjectStoreError) {
                completion(.success(try await execute(request)))
            } catch {
                completion(.failure(Self.failure(error)))
            }
        }
    }

    private func execute(_ request: StoreRequest) async throws(ObjectStoreError) -> StoreReply {
        switch request {
        case .put(let key, let bytes):
            try await store.put(key, bytes)
            return .done
        case .get(let key, let range): return .bytes(try await store.get(key, range: range))
        case .head(let key):
            let info = try await store.head(key)
            return .objects(info.map { [Self.object($0)] } ?? [], hasMore: false)
        case .list(let prefix, var after, var marker):
            // A page may be empty although more follow.
            while true {
                let limit = ObjectLimits.maxPageKeys
                let page = try await store.list(
                    prefix: prefix,
                    after: after,
                    marker: marker,
                    limit: limit
                )
                guard page.objects.isEmpty, let next = page.next, next != after else {
                    let hasMore = page.next != nil && !page.objects.isEmpty
                    return .objects(
                        page.objects.map(Self.object),
                        hasMore: hasMore,
                        marker: page.marker
                    )
                }
                (after, marker) = (next, page.marker)
            }
        case .delete(let keys):
            try await store.delete(all: keys)
            return .done
        }
    }

    private static func failure(_ error: ObjectStoreError) -> TieringError {
        if error.kind == .notFound || error.kind == .invalidRange { return .damaged("\(error)") }
        // Only a sweep frees space, and a waiting job would keep it from running.
        return .unavailable("\(error)", isTransient: error.isTransient && !error.isFull)
    }

    private static func object(_ info: ObjectInfo) -> StoredObject {
        StoredObject(key: info.key, size: info.size, modifiedAt: info.modifiedMilliseconds)
    }
}
