internal import MartletBytes
internal import MartletCoordinatorService
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// Gives a share group its start offset in a partition, on the first fetch.
///
/// The coordinator must know that the group consumes the topic, so that deleting the group finds all its
/// progress. The settings are read linearizably, because a stale `latest` would skip records.
final class ShareInitializer: RequestHandler {
    private let proposer: ShareProposer
    private(set) var isRunning = false
    private var nextAttempt = Instant.zero

    /// The error of the last attempt, until a fetch has reported it.
    private var failure: ShareError?

    init(_ proposer: ShareProposer) { self.proposer = proposer }

    var context: HandlerContext { proposer.context }

    /// Starts an attempt if one is due, and throws the error of the last one.
    func run(in partition: Partition, for client: ClientConnection) throws(ShareError) {
        if let failure = failure.take() { throw failure }
        guard !isRunning, now >= nextAttempt else { return }
        isRunning = true
        // Records that are produced during the initialization count as later than `latest`.
        let ends = (all: partition.highWatermark, stable: partition.lastStableOffset)
        let request = SharePeerRequest(proposer.partitionID, .admit)
        SharePeers(context: context).send(request, of: proposer.group) { [self] admission in
            guard admission.code == .none else { return finish(Self.error(of: admission.code)) }
            context.syncMetadata { [self] isCurrent in
                guard isCurrent else { return finish(nil) }
                let settings = ShareGroupSettings(of: proposer.group, on: shard)
                let end = settings.isolation == .readCommitted ? ends.stable : ends.all
                findStart(settings, end: end, for: client) { [self] offset in
                    guard let offset else { return finish(nil) }
                    initialize(at: offset, stamp: admission.stamp)
                }
            }
        }
    }

    /// Nil for the errors that the next attempt may not have.
    private static func error(of code: KafkaErrorCode) -> ShareError? {
        guard code == .groupIDNotFound else { return nil }
        return ShareError(
            .unknownTopicOrPartition,
            "no member of the share group subscribes to the topic: join the group first"
        )
    }

    private func findStart(
        _ settings: ShareGroupSettings,
        end: Offset,
        for client: ClientConnection,
        completion: @escaping (Offset?) -> Void
    ) {
        guard let replica = try? LocalReplica(of: proposer.partitionID, on: shard) else {
            return completion(nil)
        }
        switch settings.offsetReset {
        case .earliest: completion(replica.partition.logStartOffset)
        case .latest: completion(end)
        case .byDuration(let milliseconds):
            let search = OffsetSearch(
                context: context,
                isolation: settings.isolation,
                client: client
            )
            search.find(.timestamp(max(0, context.wallTime - milliseconds)), in: replica) {
                switch $0 {
                case .success(let found): completion(min(found?.offset ?? end, end))
                case .failure: completion(nil)
                }
            }
        }
    }

    private func initialize(at offset: Offset, stamp: UInt64) {
        proposer.propose(.initialize(offset, stamp: stamp)) { [self] result in
            guard case .failure(let error) = result, error.code == .policyViolation else {
                return finish(nil)
            }
            finish(error)
        }
    }

    private func finish(_ error: ShareError?) {
        isRunning = false
        failure = error
        nextAttempt = now + Limits.shareRetryNanoseconds
    }
}
