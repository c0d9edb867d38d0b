internal import MartletController
internal import MartletKeyspace
internal import MartletModel
internal import MartletStorage

/// Collects the output of all components of a shard until the end of the turn.
final class EffectBuffer {
    var effects = ShardEffects()

    func complete(_ waiter: Waiter, _ result: CompletionResult) {
        guard !waiter.isInternal else { return }
        let completion = Completion(waiter: waiter, result: result)
        if waiter.isOfStreams {
            effects.streamCompletions.append(completion)
        } else {
            effects.completions.append(completion)
        }
    }

    func submit(snapshotJob job: SnapshotJob) { effects.snapshotJobs.append(job) }
}

extension EffectBuffer: ReplicationOutput {
    func send(_ frame: OutgoingFrame) { effects.frames.append(frame) }

    func submit(_ job: JournalJob) { effects.journalJobs.append(job) }

    func submit(_ request: GroupSnapshotRequest) {
        switch request {
        case .save(let group, let metadata, let snapshot):
            submit(snapshotJob: .save(group, metadata, SnapshotSource(snapshot)))
        case .read(let group, let metadata, let offset, let target):
            submit(snapshotJob: .read(group, metadata, offset: offset, target: target))
        case .receive(let group, let range, let bytes):
            let (offset, total) = (range.offset, range.totalBytes)
            submit(
                snapshotJob: .receive(
                    group,
                    range.metadata,
                    offset: offset,
                    totalBytes: total,
                    bytes: bytes
                )
            )
        }
    }

    func complete(_ waiter: Waiter, with outcome: ReplicationOutcome) {
        switch outcome {
        case .readable: complete(waiter, .readable)
        case .leadershipTransferred: complete(waiter, .leadershipTransferred)
        case .refused(let refusal): complete(waiter, .refused(refusal))
        }
    }

    func report(_ event: ShardEvent) { effects.events.append(event) }
}

extension EffectBuffer: ControlPlaneOutput {
    func complete(_ waiter: Waiter, with delta: MetadataDelta) {
        complete(waiter, .metadataChanged(delta))
    }

    func send(_ message: ShardMessage, to shard: ShardID) {
        effects.shardMessages.append((shard, message))
    }

    func deliver(_ note: ByteSlice, from node: NodeID) {
        effects.notes.append(FrontMessage(node: node, bytes: note))
    }
}

extension EffectBuffer: KeyspaceOutput {
    var watchDeliveries: [WatchDelivery] {
        get { effects.watches }
        _modify { yield &effects.watches }
    }

    func complete(_ waiter: Waiter, with result: Result<KeyspaceResponse, KeyspaceError>) {
        complete(waiter, .applied(result))
    }

    func deleteValueFiles(_ numbers: [UInt64], of group: GroupID) {
        submit(snapshotJob: .deleteValueFiles(group, numbers))
    }
}

extension EffectBuffer: PartitionOutput {
    func complete(_ waiter: Waiter, with outcome: StreamOutcome) {
        complete(waiter, .streams(outcome))
    }

    func partitionDidAdvance(_ group: GroupID) { effects.advancedGroups.append(group) }

    func submit(_ job: SegmentJob) {
        switch job {
        case .flush(let group, let metadata, let replica):
            submit(snapshotJob: .flush(group, metadata, replica))
        case .sweep(let group, let manifest): submit(snapshotJob: .sweep(group, manifest))
        case .examine(let read): submit(snapshotJob: .examine(read))
        case .reclaim: submit(snapshotJob: .reclaim)
        }
    }

    func submit(_ read: RecordRead) { effects.recordReads.append(read) }
}
