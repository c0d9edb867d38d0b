internal import MartletModel
internal import MartletRemote

/// The nodes' backup store, which is slow, has outages, loses requests and responses, and applies
/// writes long after it reported their failure.
final class BackupBucket: SimulationComponent {
    private enum Fault: CaseIterable {
        case requestLost, responseLost, appliedLate, delayed
    }

    let context: SimulationContext
    private(set) var objects: [String: (bytes: ByteSlice, info: ObjectInfo)] = [:]
    weak var checker: BackupChecker?
    private var random: SeededGenerator
    private var downUntil: UInt64 = 0
    private let faultPermille: Int
    private let pageSize: Int

    init(_ context: SimulationContext) {
        self.context = context
        random = SeededGenerator(seed: context.options.seed, subsystem: "backup store")
        faultPermille = random.pick([0, 2, 5, 15])
        pageSize = random.pick([10, 1_000])
    }

    /// A client for nodes or, if it `isInstant`, one without delays and faults for checkers.
    func client(isInstant: Bool = false) -> any ObjectStore {
        Client(confined: ThreadConfined(self), isInstant: isInstant)
    }

    /// A request takes effect as an event of its own, even if its sender has crashed or given up.
    private func request<Value: Sendable>(
        for key: String,
        _ effect: @escaping () -> Value
    ) async throws(ObjectStoreError) -> Value {
        guard !Task.isCancelled else { throw .cancelled }
        let fault = drawFault()
        let latency = random.between(UInt64(200_000)...3_000_000)
        let (replies, reply) = AsyncStream.makeStream(of: Value.self)
        if let fault {
            mark(.storeFaulted)
            log("the store's request for \(key): \(fault)")
            if fault != .delayed { schedule(after: 3 * latency) { reply.finish() } }
        }
        if fault != .requestLost {
            let isSlow = fault == .appliedLate || fault == .delayed
            schedule(after: isSlow ? random.between(UInt64(50_000_000)...3_000_000_000) : latency) {
                let value = effect()
                if fault != .responseLost { self.schedule(after: latency) { reply.yield(value) } }
            }
        }
        for await value in replies { return value }
        throw Task.isCancelled ? .cancelled : ObjectStoreError(.unavailable, "simulated failure")
    }

    private func drawFault() -> Fault? {
        guard isFaulty else { return nil }
        if now < downUntil { return .requestLost }
        guard random.happens(permille: faultPermille) else { return nil }
        if random.happens(permille: 30) { downUntil = now + random.heavyTailed(500_000_000) }
        return random.pick(Fault.allCases)
    }

    private func write(_ key: String, _ bytes: ByteSlice) {
        context.mix(bytes)
        log("the store writes \(key)")
        let time = context.wallMilliseconds
        objects[key] = (bytes, ObjectInfo(key: key, size: bytes.count, modifiedMilliseconds: time))
        context.verify { try checker?.didWrite(key, bytes) }
    }

    private func remove(_ key: String) {
        guard objects.removeValue(forKey: key) != nil else { return }
        log("the store deletes \(key)")
        context.verify { try checker?.didDelete(key) }
    }

    private func page(_ prefix: String, after: String?, limit: Int) -> ObjectPage {
        let keys = objects.keys.filter { $0.hasPrefix(prefix) && $0 > after ?? "" }.sorted()
        let listed = keys.prefix(min(limit, pageSize))
        return ObjectPage(
            objects: listed.compactMap { objects[$0]?.info },
            next: listed.count < keys.count ? listed.last : nil
        )
    }

    private struct Client: ObjectStore {
        let confined: ThreadConfined<BackupBucket>
        let isInstant: Bool
        let location = "s3://simulated"

        private var bucket: BackupBucket { confined.value }

        func put(_ key: String, _ bytes: ByteSlice) async throws(ObjectStoreError) {
            if !Task.isCancelled { bucket.checker?.willWrite(key, bytes) }
            try await send(key) { bucket.write(key, bytes) }
        }

        func get(_ key: String, range: Range<Int>?) async throws(ObjectStoreError) -> ByteSlice {
            let found = try await send(key) { bucket.objects[key]?.bytes }
            guard let found else { throw .notFound(key, in: location) }
            return found[range ?? 0..<found.count]
        }

        func head(_ key: String) async throws(ObjectStoreError) -> ObjectInfo? {
            try await send(key) { bucket.objects[key]?.info }
        }

        func list(
            prefix: String,
            after: String?,
            limit: Int
        ) async throws(ObjectStoreError) -> ObjectPage {
            try await send(prefix) { bucket.page(prefix, after: after, limit: limit) }
        }

        func delete(_ key: String) async throws(ObjectStoreError) {
            try await send(key) { bucket.remove(key) }
        }

        func beginUpload(_ key: String) async throws(ObjectStoreError) -> any MultipartUpload {
            throw ObjectStoreError(.rejected, "backups use no multipart uploads")
        }

        func abortUploads(prefix: String, olderThan age: Duration) -> Int { 0 }

        private func send<Value: Sendable>(
            _ key: String,
            _ effect: @escaping () -> Value
        ) async throws(ObjectStoreError) -> Value {
            isInstant ? effect() : try await bucket.request(for: key, effect)
        }
    }
}
