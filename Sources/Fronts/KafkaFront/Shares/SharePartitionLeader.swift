internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// What a fetch finds in one partition.
enum ShareProbe: Sendable {
    /// The number of offsets that can be acquired; the partition advances before that number grows.
    case available(Int64)

    /// The leader has just been elected, or the group's settings or start offset are being read, or a retry is not due.
    case pending
    case failed(ShareError)
}

/// The result of an attempt to acquire records in one partition.
enum ShareAcquisition: Sendable {
    case delivered(ShareDelivery)

    /// The attempt got no records but made progress, so the next one can start at once.
    case skipped
    case nothing
    case failed(ShareError)
}

/// Serves share groups in the partitions that one shard leads, for sessions on any shard.
///
/// All durable state is in the partitions. This keeps only what is under way, and only for the groups that are
/// in use or have locks or dead letters.
final class SharePartitionLeader: RequestHandler {
    private struct Key: Hashable, Comparable {
        let partition: GroupID
        let group: ByteSlice

        static func < (left: Key, right: Key) -> Bool {
            (left.partition, left.group) < (right.partition, right.group)
        }
    }

    /// One group in one partition, during one term.
    private final class Share {
        let proposer: ShareProposer
        let initializer: ShareInitializer
        let records: ShareRecordCache
        let deadLetters: DeadLetterWriter
        var settings: (metadataVersion: UInt64, value: ShareGroupSettings)?
        var lastUsed = Instant.zero
        var retries = ShareRetryPace()

        init(_ proposer: ShareProposer) {
            self.proposer = proposer
            initializer = ShareInitializer(proposer)
            records = ShareRecordCache(of: proposer.partitionID, context: proposer.context)
            deadLetters = DeadLetterWriter(proposer)
        }

        var isIdle: Bool {
            proposer.isIdle && !initializer.isRunning && records.isIdle && !deadLetters.isRunning
        }
    }

    unowned let context: HandlerContext
    let starter: ShareTopicStarter
    private var sharesByKey: [Key: Share] = [:]
    private var nextCheck = Instant.zero

    /// For each partition that has served a share group, the term whose metadata read has started or ended.
    private var metadataReads: [GroupID: (term: Term, hasEnded: Bool)] = [:]

    init(context: HandlerContext) {
        self.context = context
        starter = ShareTopicStarter(context: context)
    }

    func probe(_ id: GroupID, for caller: ShareCaller) -> ShareProbe {
        guard let (share, partition) = find(caller.group, in: id) else {
            return shard.status(id)?.isLeader == true ? .pending : .failed(notLeader(id, caller))
        }
        let settings = currentSettings(of: share)
        if let forecast = share.proposer.forecast(in: partition) {
            guard let settings else { return .pending }
            let end = partition.end(for: settings.isolation)
            let holder = caller.call.scope.holder
            let rules = stateMemory.limit(settings.rules, for: forecast, in: partition, of: holder)
            if share.retries.next(in: forecast, before: end, rules, at: now) != nil {
                return .available(1)
            }
            let count = forecast.availableCount(before: end, rules)
            return count == 0 && forecast.nextRetry(after: nil, rules) != nil
                ? .pending : .available(count)
        }
        do throws(ShareError) {
            try share.initializer.run()
            return .pending
        } catch {
            return .failed(error)
        }
    }

    /// Locks records for a member; they are returned only once a majority has synced the lock.
    func acquire(
        _ budget: ShareBudget,
        in id: GroupID?,
        for caller: ShareCaller,
        mayRead: Bool = true,
        completion: @escaping (ShareAcquisition) -> Void
    ) {
        guard let id, let (share, partition) = find(caller.group, in: id) else {
            return completion(.failed(notLeader(id, caller)))
        }
        guard !caller.call.client.isClosed, let settings = currentSettings(of: share),
            let forecast = share.proposer.forecast(in: partition)
        else { return completion(.nothing) }
        let (isolation, holder) = (settings.isolation, caller.call.scope.holder)
        let rules = stateMemory.limit(settings.rules, for: forecast, in: partition, of: holder)
        let end = partition.end(for: isolation)
        let retry = share.retries.next(in: forecast, before: end, rules, at: now)
        let offer = ShareOffer(from: forecast, before: end, rules, budget, retry: retry) {
            share.records.batch(from: $0, in: partition, under: isolation)
        }
        guard offer.spans.isEmpty else {
            share.retries.didOffer(retry: retry, at: now)
            let action = ShareCommand.Action.acquire(member: caller.member, offer.spans, rules)
            stateMemory.addPending(recordCount: offer.newRecordCount, for: holder)
            return share.proposer.propose(action) { [self] in
                stateMemory.addPending(recordCount: -offer.newRecordCount, for: holder)
                completion(acquisition($0, of: offer, in: id, for: caller))
                share.deadLetters.run()
            }
        }
        guard let missing = offer.missingOffset, mayRead else { return completion(.nothing) }
        share.records.load(from: missing, under: isolation) { [self] isLoaded in
            guard isLoaded else { return completion(.failed(ShareError(.kafkaStorageError))) }
            acquire(budget, in: id, for: caller, mayRead: false, completion: completion)
        }
    }

    /// Calls `completion` with nil once a majority has synced the acknowledgements.
    func acknowledge(
        _ acknowledgements: [ShareAcknowledgement],
        in id: GroupID?,
        of caller: ShareCaller,
        completion: @escaping (ShareError?) -> Void
    ) {
        guard let id, let (share, partition) = find(caller.group, in: id) else {
            return completion(notLeader(id, caller))
        }
        guard partition.share(of: caller.group) != nil else {
            return completion(ShareError(refusal: .notAcquired))
        }
        let action = ShareCommand.Action.acknowledge(
            member: caller.member,
            acknowledgements,
            lockMilliseconds: caller.settings.rules.lockMilliseconds
        )
        share.proposer.propose(action) { [self] result in
            if case .failure(let error) = result {
                return completion(
                    error.code == .notLeaderOrFollower ? notLeader(id, caller) : error
                )
            }
            count(acknowledgements)
            share.retries.didAcknowledge(acknowledgements)
            completion(nil)
            share.deadLetters.run()
        }
    }

    /// Releases the records of a member whose session has ended; if that is lost, their locks expire.
    func releaseAll(of member: ByteSlice, group: ByteSlice, in id: GroupID) {
        guard let (share, partition) = find(group, in: id),
            let forecast = share.proposer.forecast(in: partition),
            forecast.ranges.contains(where: { $0.lock?.member == member })
        else { return }
        share.proposer.propose(.releaseAll(member: member))
    }

    /// Resets or deletes a group's progress.
    func administer(
        _ action: ShareCommand.Action,
        of group: ByteSlice,
        in id: GroupID,
        completion: @escaping (KafkaErrorCode) -> Void
    ) {
        guard let (share, _) = find(group, in: id) else { return completion(.notLeaderOrFollower) }
        share.proposer.propose(action) { result in
            if case .failure(let error) = result {
                completion(error.code)
            } else {
                completion(.none)
            }
        }
    }

    /// Nil unless this node leads the partition; it also reads the settings that the first fetch needs.
    func initializer(of group: ByteSlice, in id: GroupID) -> ShareInitializer? {
        guard let (share, _) = find(group, in: id) else { return nil }
        _ = currentSettings(of: share)
        return share.initializer
    }

    func describe(_ group: ByteSlice, in id: GroupID, isSubscribed: Bool) -> SharePeerResult {
        guard let replica = try? LocalReplica(of: id, on: shard) else {
            return SharePeerResult(.notLeaderOrFollower)
        }
        let proposer = ShareProposer(replica, group: group, context: context)
        var result = SharePeerResult(.none)
        result.leaderEpoch = proposer.epoch.number
        let (start, end) = (replica.partition.logStartOffset, replica.partition.highWatermark)
        if let progress = proposer.progress(in: replica.partition) {
            (result.startOffset, result.lag) = (
                progress.startOffset.number, progress.lag(before: end)
            )
        } else if isSubscribed {
            (result.startOffset, result.lag) = (start.number, end - start)
        }
        return result
    }

    /// Takes over the locks and dead letters of an earlier leader or process, and reports deleted records.
    func adopt(_ id: GroupID) {
        guard shard.servingTerm(id) != nil, let partition = shard.partition(id) else { return }
        for group in partition.shareGroupIDs {
            guard let stored = partition.share(of: group) else { continue }
            if stored.undeliveredCount(before: partition.logStartOffset) > 0 {
                find(group, in: id)?.0.proposer.propose(.expire)
            } else if stored.needsLeader {
                _ = find(group, in: id)
            }
        }
    }

    /// The first record of a partition that a group has not finished.
    func firstUnfinished(in id: GroupID) -> Offset? {
        guard let partition = shard.partition(id) else { return nil }
        return partition.shareGroupIDs.compactMap { partition.share(of: $0)?.startOffset }.min()
    }

    /// The first record of a partition that has yet to be copied to a dead-letter topic.
    func firstDeadLetter(in id: GroupID) -> Offset? {
        guard let partition = shard.partition(id) else { return nil }
        return partition.shareGroupIDs.compactMap { group in
            partition.share(of: group)?.ranges.first {
                $0.deadLetterCause != nil && $0.offsets.upperBound > partition.logStartOffset
            }?.offsets.lowerBound
        }.min()
    }

    /// The queues whose dead letters cannot be written, once for each partition.
    var blockedQueues: [BlockedQueue] {
        sharesByKey.keys.sorted().compactMap { sharesByKey[$0]?.deadLetters.blockage }
    }

    /// Forgets the partitions that this node no longer has.
    func forget(_ dropped: [GroupID]) { for id in dropped { metadataReads[id] = nil } }

    /// Expires locks, writes dead letters, and forgets the groups that are not in use.
    func tick() {
        starter.tick()
        guard !sharesByKey.isEmpty, now >= nextCheck else { return }
        nextCheck = now + Limits.shareCheckNanoseconds
        for key in sharesByKey.keys.sorted() {
            guard let share = sharesByKey[key] else { continue }
            let isUnused = now >= share.lastUsed + Limits.shareIdleNanoseconds
            if isUnused { share.records.clear() }
            let partition = share.proposer.partition
            if let partition, let stored = partition.share(of: key.group), stored.needsLeader {
                let locked = share.proposer.progress(in: partition)?.acquiredCount ?? 0
                if locked < stored.acquiredCount, share.proposer.isIdle {
                    share.proposer.propose(.expire)
                }
                share.deadLetters.run()
            } else if isUnused, share.isIdle {
                // Without their pace, the first failing record would take the turns of the others.
                let isFinished = partition?.share(of: key.group)?.ranges.isEmpty ?? true
                if isFinished || share.retries.last == nil { sharesByKey[key] = nil }
            }
        }
    }

    private var stateMemory: PartitionStateMemory { shard.partitions.resources.stateMemory }

    /// Nil unless this node leads the partition and has applied an entry of its own term.
    private func find(_ group: ByteSlice, in id: GroupID) -> (Share, Partition)? {
        guard let replica = try? LocalReplica(of: id, on: shard) else { return nil }
        let known = sharesByKey[Key(partition: id, group: group)]
        if let known, known.proposer.term == replica.term {
            known.lastUsed = now
            return (known, replica.partition)
        }
        known?.records.retire()
        let share = Share(ShareProposer(replica, group: group, context: context))
        share.lastUsed = now
        sharesByKey[Key(partition: id, group: share.proposer.group)] = share
        return (share, replica.partition)
    }

    /// Nil until one linearizable read in this term has ended, as a leader's metadata may be behind.
    ///
    /// If the read fails, queues go on with the local metadata.
    private func currentSettings(of share: Share) -> ShareGroupSettings? {
        let (id, term) = (share.proposer.partitionID, share.proposer.term)
        if metadataReads[id]?.term != term {
            metadataReads[id] = (term, false)
            context.syncMetadata { [self] _ in
                if metadataReads[id]?.term == term { metadataReads[id] = (term, true) }
            }
        }
        guard metadataReads[id]?.hasEnded == true else { return nil }
        if share.settings?.metadataVersion != shard.metadataVersion {
            let value = ShareGroupSettings(of: share.proposer.group, on: shard)
            share.settings = (shard.metadataVersion, value)
        }
        return share.settings?.value
    }

    private func notLeader(_ id: GroupID?, _ caller: ShareCaller) -> ShareError {
        var error = ShareError(.notLeaderOrFollower)
        error.leader = id.flatMap {
            LeaderHint(of: $0, listener: caller.call.listener, context: context)
        }
        return error
    }

    private func acquisition(
        _ result: Result<ShareOutcome, ShareError>,
        of offer: ShareOffer,
        in id: GroupID,
        for caller: ShareCaller
    ) -> ShareAcquisition {
        switch result {
        case .success(let outcome):
            guard !outcome.acquired.isEmpty else { return .skipped }
            let delivery = ShareDelivery(ranges: outcome.acquired, batches: offer.batches)
            for range in outcome.acquired {
                let event: ShareCounters.Event = range.deliveryCount > 1 ? .redelivered : .delivered
                context.shareCounters.add(range.offsets.length, to: event)
            }
            context.traffic.update(id) { $0.bytesOut &+= UInt64(delivery.byteCount) }
            return .delivered(delivery)
        // Clients treat other errors of a fetch, such as a timeout, as fatal.
        case .failure(let error):
            return .failed(error.code == .kafkaStorageError ? error : notLeader(id, caller))
        }
    }

    private func count(_ acknowledgements: [ShareAcknowledgement]) {
        for acknowledgement in acknowledgements {
            let count = acknowledgement.offsets.length
            switch acknowledgement.kind {
            case .accept: context.shareCounters.add(count, to: .accepted)
            case .release: context.shareCounters.add(count, to: .released)
            case .reject: context.shareCounters.add(count, to: .rejected)
            case .gap, .renew: break
            }
        }
    }
}

extension SharePartition {
    /// Whether there is something to do even if no member fetches.
    fileprivate var needsLeader: Bool { ranges.contains { $0.state != .available } }
}
