internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// Gives a share group its start offset in a partition.
///
/// A group without progress is at the log start, and its first fetch records that. The coordinator must know
/// that the group consumes the topic, so that deleting the group finds all its progress. Any other start
/// offset is set by `ShareTopicStarter` before the partition is assigned.
final class ShareInitializer: RequestHandler {
    private let proposer: ShareProposer
    private(set) var isRunning = false
    private var nextAttempt = Instant.zero

    /// The error of the last attempt, until a fetch has reported it.
    private var failure: ShareError?

    init(_ proposer: ShareProposer) { self.proposer = proposer }

    var context: HandlerContext { proposer.context }

    /// Starts an attempt if one is due, and throws the error of the last one.
    func run() throws(ShareError) {
        if let failure = failure.take() { throw failure }
        guard !isRunning, now >= nextAttempt else { return }
        isRunning = true
        let request = SharePeerRequest(proposer.partitionID, .admit)
        SharePeers(context: context).send(request, of: proposer.group) { [self] admission in
            guard admission.code == .none else { return finish(Self.error(of: admission.code)) }
            start(appliesOffsetReset: !shard.hasSafeQueues, stamp: admission.stamp) { [self] in
                finish($0?.code == .policyViolation ? $0 : nil)
            }
        }
    }

    /// Calls `completion` with nil once the group has progress in the partition.
    func start(
        appliesOffsetReset: Bool,
        stamp: UInt64,
        completion: @escaping (ShareError?) -> Void
    ) {
        guard proposer.partition?.share(of: proposer.group) == nil else { return completion(nil) }
        let initialize = { [self] (offset: Offset?) in
            guard let offset else { return completion(ShareError(.notLeaderOrFollower)) }
            proposer.propose(.initialize(offset, stamp: stamp)) { result in
                if case .failure(let error) = result { completion(error) } else { completion(nil) }
            }
        }
        guard appliesOffsetReset else { return initialize(proposer.partition?.logStartOffset) }
        // A stale `latest` would skip records.
        context.syncMetadata { [self] isCurrent in
            if isCurrent { findStart(completion: initialize) } else { initialize(nil) }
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

    private func findStart(completion: @escaping (Offset?) -> Void) {
        guard let replica = try? LocalReplica(of: proposer.partitionID, on: shard) else {
            return completion(nil)
        }
        let settings = ShareGroupSettings(of: proposer.group, on: shard)
        let end = replica.partition.end(for: settings.isolation)
        switch settings.offsetReset {
        case .earliest: completion(replica.partition.logStartOffset)
        case .latest: completion(end)
        case .byDuration(let milliseconds):
            let search = OffsetSearch(context: context, isolation: settings.isolation, client: nil)
            search.find(.timestamp(max(0, context.wallTime - milliseconds)), in: replica) {
                switch $0 {
                case .success(let found): completion(min(found?.offset ?? end, end))
                case .failure: completion(nil)
                }
            }
        }
    }

    private func finish(_ error: ShareError?) {
        isRunning = false
        failure = error
        nextAttempt = now + Limits.shareRetryNanoseconds
    }
}
