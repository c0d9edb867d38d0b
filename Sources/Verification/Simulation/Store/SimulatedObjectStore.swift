internal import MartletModel
internal import MartletNodeRuntime
internal import Synchronization

/// The nodes' end of the store, which must be `Sendable` and so cannot reach the event queue.
final class StoreRequests: RemoteStore {
    typealias Completion = @Sendable (Result<StoreReply, TieringError>) -> Void

    private let pending = Mutex<[(request: StoreRequest, completion: Completion)]>([])

    func submit(_ request: StoreRequest, completion: @escaping Completion) {
        pending.withLock { $0.append((request, completion)) }
    }

    /// Removes and returns the requests, oldest first.
    func take() -> [(request: StoreRequest, completion: Completion)] {
        pending.withLock { pending in
            defer { pending = [] }
            return pending
        }
    }
}

/// An object store that is slow, has outages, loses requests and responses, applies writes long after
/// it reported their failure, acknowledges writes that it drops, and corrupts downloads.
final class SimulatedObjectStore: SimulationComponent {
    private enum Fault: CaseIterable {
        case requestLost, responseLost, appliedLate, delayed, lies
    }

    let context: SimulationContext
    private(set) var objects: [String: (bytes: ByteSlice, modifiedAt: Int64)] = [:]

    /// Called after objects were deleted.
    var didDelete: ([String]) throws -> Void = { _ in }
    private var random: SeededGenerator
    private var downUntil: UInt64 = 0
    private let faultPermille: Int
    private let pageSize: Int

    init(_ context: SimulationContext) {
        self.context = context
        random = SeededGenerator(seed: context.options.seed, subsystem: "object store")
        faultPermille = random.pick([10, 40, 150])
        pageSize = random.pick([3, 20, 1_000])
    }

    /// Schedules the requests that nodes made during the last event.
    func acceptRequests() {
        guard options.streams.isTiered else { return }
        for (request, completion) in context.storeRequests.take() { accept(request, completion) }
    }

    func put(_ key: String, _ bytes: ByteSlice) { objects[key] = (bytes, Int64(now / 1_000_000)) }

    /// The keys that start with `prefix`, sorted.
    func keys(from prefix: String) -> [String] {
        objects.keys.sorted().filter { $0.hasPrefix(prefix) }
    }

    private func accept(_ request: StoreRequest, _ completion: @escaping StoreRequests.Completion) {
        var fault: Fault?
        if isFaulty {
            if random.happens(permille: faultPermille / 20) {
                downUntil = now + random.between(UInt64(100_000_000)...3_000_000_000)
            }
            if random.happens(permille: faultPermille) { fault = random.pick(Fault.allCases) }
            if now < downUntil { fault = .requestLost }
        }
        let latency = random.between(UInt64(200_000)...5_000_000)
        if fault != nil { mark(.storeFaulted) }
        if fault == .requestLost || fault == .responseLost || fault == .appliedLate {
            schedule(after: 2 * latency) {
                completion(.failure(.unavailable("simulated failure", isTransient: true)))
            }
        }
        guard fault != .requestLost else { return }
        let isSlow = fault == .appliedLate || fault == .delayed
        let delay = isSlow ? random.between(UInt64(50_000_000)...4_000_000_000) : latency
        schedule(after: delay) { [self, fault] in
            let result = try execute(request, lying: fault == .lies)
            guard fault != .responseLost, fault != .appliedLate else { return }
            schedule(after: latency) { completion(result) }
        }
    }

    private func execute(
        _ request: StoreRequest,
        lying: Bool
    ) throws -> Result<StoreReply, TieringError> {
        switch request {
        case .put(let key, let bytes):
            context.mix(bytes)
            log("the store \(lying ? "drops" : "writes") \(key)")
            if !lying { put(key, bytes) }
            return .success(.done)
        case .get(let key, let range):
            guard let bytes = objects[key]?.bytes else { return .failure(.damaged("no \(key)")) }
            mark(.remoteRecordsRead)
            var found = bytes[range ?? 0..<bytes.count].array
            if lying { found[random.below(found.count)] ^= 1 }
            return .success(.bytes(ByteSlice(found)))
        case .head(let key): return .success(.objects(describe([key]), hasMore: false))
        case .list(let prefix, let after, _):
            let all = keys(from: prefix).filter { $0 > after ?? "" }
            return .success(.objects(describe(all.prefix(pageSize)), hasMore: all.count > pageSize))
        case .delete(let keys):
            log("the store deletes \(keys)")
            for key in keys { objects[key] = nil }
            mark(.objectsDeleted, keys.count)
            try didDelete(keys)
            return .success(.done)
        }
    }

    private func describe(_ keys: some Sequence<String>) -> [StoredObject] {
        keys.compactMap { key in
            objects[key].map {
                StoredObject(key: key, size: $0.bytes.count, modifiedAt: $0.modifiedAt)
            }
        }
    }
}
