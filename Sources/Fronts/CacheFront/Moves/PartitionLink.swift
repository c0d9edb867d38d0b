internal import MartletCacheStore
internal import MartletController
internal import MartletEnvironment
internal import MartletFormats
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations

/// The cause for which a move is given up at once; after any other error it begins again.
struct MoveRefusal: Error {
    let message: String

    init(_ message: String) { self.message = message }

    init(_ key: CacheKey, _ problem: String) {
        message = "the key \(String(key.bytes.text.prefix(100)).debugDescription) \(problem)"
    }
}

/// Carries the steps of a tenant's moves to the leaders of its partitions, and repeats them through elections.
final class PartitionLink {
    typealias Post = @Sendable (@escaping @Sendable (CacheFront) -> Void) -> Void

    private static let patience = Duration.seconds(15)

    var layout: UInt64 = 0

    /// Set while commands wait for the move; no step is awaited beyond it.
    var deadline: Runtime.Instant?

    private let tenant: TenantID
    private let post: Post
    private var sequence: UInt64 = 0

    init(of tenant: TenantID, post: @escaping Post) { (self.tenant, self.post) = (tenant, post) }

    /// Takes at most one step for each partition, and returns the replies in their order.
    @discardableResult
    func send(_ steps: [(DurablePartition, MoveStep)]) async throws -> [MoveReply] {
        let end = deadline ?? Runtime.now + Self.patience
        var replies: [MoveReply?] = steps.map { _ in nil }
        while let missing = replies.firstIndex(where: { $0 == nil }) {
            guard Runtime.now < end else {
                let name = KeyspaceName.title(of: steps[missing].0.keyspaceName)
                throw APIError(.unavailable, "\(name) does not answer")
            }
            let pending = steps.indices.filter { replies[$0] == nil }
            let results = try await submit(pending.map { steps[$0] }, until: end)
            for (index, result) in zip(pending, results) {
                replies[index] = try result.separateReplies.first.map(Self.reply)
            }
            if pending.contains(where: { replies[$0] == nil }) {
                try await Runtime.sleep(for: .milliseconds(20))
            }
        }
        return replies.compactMap { $0 }
    }

    /// Repeats a step, with the position of its last reply, until each partition has completed it.
    func complete(in partitions: [DurablePartition], _ step: (UInt64) -> MoveStep) async throws {
        var steps = partitions.map { ($0, step(0)) }
        while !steps.isEmpty {
            steps = zip(steps, try await send(steps)).filter { !$1.isComplete }
                .map { ($0.0, step($1.number)) }
        }
    }

    /// What remains of the tenant's storage quota by the latest reports; nil if it has none.
    func storageRoom() async -> Int? {
        let (rooms, sink) = AsyncStream.makeStream(of: Int?.self)
        post { [tenant] front in
            let (image, sizes) = (
                front.context.shard.metadata, front.context.shard.controlPlane.loads.reportedSizes
            )
            let used = sizes.reduce(0) {
                $0 + (image?.storageOwner(of: $1.key)?.id == tenant ? $1.value : 0)
            }
            sink.yield(
                image?.tenancy[tenant]?.quotas[.storageBytes].map { Int(clamping: $0) - used }
            )
        }
        return await rooms.first { _ in true } ?? nil
    }

    private func submit(
        _ steps: [(DurablePartition, MoveStep)],
        until end: Runtime.Instant
    ) async throws -> [BatchResult] {
        sequence += 1
        let batches = steps.map { partition, step in
            var step = step
            step.sequence = sequence
            return Batch(.move(step.encoded), in: partition, of: tenant, layout: layout)
        }
        let (results, sink) = AsyncStream.makeStream(of: [BatchResult].self)
        post { front in
            let collector = ResultCollector<BatchResult>(count: batches.count) { sink.yield($0) }
            for (index, batch) in batches.enumerated() {
                front.submitToPartition(batch) { collector.set($0, at: index) }
            }
        }
        return try await Runtime.withTimeout(end - .now) { await results.first { _ in true } ?? [] }
            ?? []
    }

    private static func reply(_ encoded: ByteSlice) throws -> MoveReply {
        guard encoded.isErrorReply else {
            return try MoveReply(decoding: encoded.decoded.bytes ?? .empty)
        }
        let error = CommandError(reply: encoded)
        if error.code == .outOfMemory { throw MoveRefusal(error.message) }
        throw APIError(.unavailable, error.message)
    }
}
