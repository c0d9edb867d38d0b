internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// Proposes the commands of one share group in one partition, during one term of this node's leadership.
///
/// It forecasts the group's progress after the commands in flight, so that concurrent fetches are offered
/// different records. The forecast is only an optimization: the log decides who gets a record.
final class ShareProposer: RequestHandler {
    unowned let context: HandlerContext
    let partitionID: GroupID

    /// The group's stored ID.
    let group: ByteSlice
    let term: Term

    private var inFlight: [(id: UInt64, action: ShareCommand.Action)] = []
    private var lastID: UInt64 = 0

    /// The progress after `inFlight`; nil if it must be computed again.
    private var cachedForecast: SharePartition?

    init(_ replica: LocalReplica, group: ByteSlice, context: HandlerContext) {
        self.context = context
        self.group = group.compacted
        partitionID = replica.group
        term = replica.term
    }

    var epoch: LeaderEpoch { LeaderEpoch(term) ?? LeaderEpoch(.max) }

    var isIdle: Bool { inFlight.isEmpty }

    /// The partition, or nil if the term has ended.
    var partition: Partition? {
        shard.servingTerm(partitionID) == term ? shard.partition(partitionID) : nil
    }

    /// The applied progress without its expired locks; nil if the group has none in the partition.
    func progress(in partition: Partition) -> SharePartition? {
        partition.share(of: group, at: shard.groupTime(partitionID), epoch: epoch)
    }

    /// The progress once the commands in flight are applied.
    func forecast(in partition: Partition) -> SharePartition? {
        let time = shard.groupTime(partitionID)
        if cachedForecast == nil {
            guard var share = progress(in: partition) else { return nil }
            guard !isIdle else { return share }
            for (_, action) in inFlight {
                _ = try? share.apply(action, at: time, logEnd: partition.highWatermark)
            }
            cachedForecast = share
        }
        cachedForecast?.advance(to: time, epoch: epoch, logStart: partition.logStartOffset)
        return cachedForecast
    }

    /// Calls `completion` once the command is synced on a majority and applied here, or has failed.
    func propose(
        _ action: ShareCommand.Action,
        completion: @escaping (Result<ShareOutcome, ShareError>) -> Void = { _ in }
    ) {
        guard let logEnd = partition?.highWatermark else {
            return completion(.failure(ShareError(.notLeaderOrFollower)))
        }
        lastID += 1
        inFlight.append((lastID, action))
        _ = try? cachedForecast?.apply(action, at: shard.groupTime(partitionID), logEnd: logEnd)
        let waiter = context.waiter { [self, id = lastID] completed in
            inFlight.removeAll { $0.id == id }
            cachedForecast = nil
            let result = completed.shareOutcome
            if case .success(let outcome) = result {
                context.shareCounters.add(outcome.expiredCount, to: .expired)
                reportLoss(of: outcome.deletedCount, .deleted)
            }
            completion(result)
        }
        let command = ShareCommand(group: group, epoch: epoch, action)
        shard.propose(command.commandKind, body: command.encoded, to: partitionID, for: waiter)
    }

    /// Counts and logs records that the group will never process.
    func reportLoss(of count: Int64, _ event: ShareCounters.Event) {
        guard count > 0 else { return }
        context.shareCounters.add(count, to: event)
        guard now >= context.shareCounters.nextLossWarning, let image = shard.metadata,
            let (topic, index) = image.partition(of: partitionID)
        else { return }
        context.shareCounters.nextLossWarning = now + Limits.shareLossWarningNanoseconds
        let name = image.tenancy.owner(of: topic.name)?.id.localID(of: group) ?? group
        let fields: [LogRecord.Field] = [
            .text("queue", name.text), .text("topic", topic.name),
            .number("partition", UInt64(index)), .number(event.rawValue, UInt64(count)),
        ]
        context.shared.log.tell(LogRecord(.warn, "a queue skipped unfinished records", fields))
    }
}

extension CompletionResult {
    fileprivate var shareOutcome: Result<ShareOutcome, ShareError> {
        switch partitionResponse {
        case .success(.shared(let result)): result.mapError { ShareError(refusal: $0) }
        case .success: .failure(ShareError(.unknownServerError))
        case .failure(let error): .failure(ShareError(error.code))
        }
    }
}

extension ShareError {
    init(refusal: ShareRefusal) {
        switch refusal {
        case .leaderChanged: self.init(.notLeaderOrFollower)
        case .notAcquired:
            self.init(
                .invalidRecordState,
                "the member does not hold one of the records: it is acknowledged, or its lock has ended"
            )
        case .tooManyGroups:
            self.init(
                .policyViolation,
                "a partition can have at most \(ShareLimits.groupsPerPartitionMax) share groups: "
                    + "delete unused ones"
            )
        case .offsetOutOfRange: self.init(.offsetOutOfRange)
        case .outdated: self.init(.fencedStateEpoch)
        }
    }
}
