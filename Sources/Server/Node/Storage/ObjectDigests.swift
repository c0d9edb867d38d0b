internal import MartletRemote

/// Computes the digests of objects in the background, because a request cannot wait for a large store.
///
/// A repeated request finds the results, for as long as an object keeps its size and modification time.
actor ObjectDigests {
    private struct Version: Hashable {
        let location: String
        let key: String
        let size: Int
        let modified: Int64

        init(_ object: ObjectInfo, in store: any ObjectStore) {
            (location, key) = (store.location, object.key)
            (size, modified) = (object.size, object.modifiedMilliseconds)
        }
    }

    /// How long the results outlive the last read.
    private static let retention = Duration.seconds(24 * 3_600)

    private var results: [Version: Result<UInt64, any Error>] = [:]
    private var queued: Set<Version> = []

    /// The requests that wait, each of which is told of every finished read.
    private var waiters: Set<AsyncStream<Void>.Continuation> = []

    /// The last batch of reads; each waits for the one before it.
    private var reader: Task<Void, Never>?
    private var expiry: Task<Void, any Error>?

    /// The digests by key, or nil if some are still unknown at the deadline.
    ///
    /// A failed read is thrown once, and repeated by the next call.
    func digests(
        of objects: [ObjectInfo],
        in store: any ObjectStore,
        until deadline: ContinuousClock.Instant
    ) async throws -> [String: UInt64]? {
        enqueue(objects, in: store)
        var digests: [String: UInt64] = [:]
        for object in objects {
            let version = Version(object, in: store)
            try await wait(for: version, until: deadline)
            switch results[version] {
            case nil: return nil
            case .success(let digest): digests[object.key] = digest
            case .failure(let error):
                results = results.filter { (try? $0.value.get()) != nil }
                throw error
            }
        }
        return digests
    }

    private func wait(for version: Version, until deadline: ContinuousClock.Instant) async throws {
        guard queued.contains(version) else { return }
        let (reads, waiter) = AsyncStream.makeStream(of: Void.self)
        let timer = Task {
            try await Task.sleep(until: deadline)
            waiter.finish()
        }
        waiters.insert(waiter)
        for await _ in reads where !queued.contains(version) { break }
        waiters.remove(waiter)
        timer.cancel()
        try Task.checkCancellation()
    }

    private func enqueue(_ objects: [ObjectInfo], in store: any ObjectStore) {
        let unknown = objects.filter {
            let version = Version($0, in: store)
            return results[version] == nil && queued.insert(version).inserted
        }
        guard !unknown.isEmpty else { return }
        reader = Task { [reader] in
            await reader?.value
            expiry?.cancel()
            for object in unknown { await read(object, in: store) }
            expiry = Task {
                try await Task.sleep(for: Self.retention)
                results = [:]
            }
        }
    }

    private func read(_ object: ObjectInfo, in store: any ObjectStore) async {
        let version = Version(object, in: store)
        results[version] = await Task { @concurrent in try await store.digest(of: object) }.result
        queued.remove(version)
        for waiter in waiters { waiter.yield() }
    }
}
