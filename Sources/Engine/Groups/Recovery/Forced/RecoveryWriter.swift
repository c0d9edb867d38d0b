public import MartletModel
internal import MartletRaftCore
internal import MartletStorage

/// Runs jobs on the storage of a stopped node.
public protocol SurvivorStorage {
    func run(_ job: SnapshotJob, on shard: ShardID) async -> StorageCompletion?
    func run(_ job: JournalJob, on shard: ShardID) async -> StorageCompletion?
}

/// Carries out a forced recovery.
///
/// In the other survivors' storage, it only repairs the damaged segments that it transfers.
public struct RecoveryWriter {
    /// The payload bytes after which the next group begins another journal batch.
    private static let batchBytes = 16 << 20

    private let own: any SurvivorStorage
    private let others: [NodeID: any SurvivorStorage]

    public init(own: any SurvivorStorage, others: [NodeID: any SurvivorStorage]) {
        self.own = own
        self.others = others
    }

    /// Everything is durable on return.
    ///
    /// A partition that cannot be copied does not hold up the others.
    public func write(_ recovery: ForcedRecovery) async throws(ForcedRecoveryError) {
        var failures: [String] = []
        for (number, erased) in recovery.erased.enumerated() {
            let shard = ShardID(number)
            if !erased.isEmpty {
                try check(await own.run(.drop(erased.map { DroppedGroup($0) }), on: shard))
            }
            for group in erased { try check(await own.run(.drop(group), on: shard)) }
            let data = recovery.takeovers.filter { $0.shard == shard && !$0.isOfCoordinator }
            failures += try await write(data, on: shard)
        }
        guard failures.isEmpty else { throw .notCopied(failures) }
        // Their offsets have crossed the partitions' gaps, where a repeat with other survivors could find records.
        for shard in recovery.erased.indices.map({ ShardID($0) }) {
            let coordinators = recovery.takeovers.filter { $0.shard == shard && $0.isOfCoordinator }
            _ = try await write(coordinators, on: shard)
        }
        // Last, so that an interrupted recovery is planned again from the same metadata.
        if let control = recovery.control { _ = try await write([control], on: .home) }
    }

    /// Returns why partitions could not be copied.
    private func write(
        _ takeovers: [Takeover],
        on shard: ShardID
    ) async throws(ForcedRecoveryError) -> [String] {
        var (batch, byteCount, failures) = (JournalBatch(), 0, [String]())
        for takeover in takeovers {
            if let name = await repair(takeover) {
                failures.append(
                    "group \(takeover.group) of \(name): cannot rewrite a damaged segment"
                )
                continue
            }
            switch takeover.snapshot {
            case .kept: break
            case .saved(let state): try await save(state, for: takeover)
            case .transferred(let source):
                if let reason = await transfer(takeover, from: source) {
                    failures.append("group \(takeover.group) of \(source.name): \(reason)")
                    continue
                }
            }
            takeover.add(to: &batch)
            byteCount += takeover.journalBytes
            guard byteCount >= Self.batchBytes else { continue }
            try check(await own.run(.append(batch), on: shard))
            (batch, byteCount) = (JournalBatch(), 0)
        }
        if !batch.isEmpty { try check(await own.run(.append(batch), on: shard)) }
        return failures
    }

    private func save(
        _ state: SnapshotSource,
        for takeover: Takeover
    ) async throws(ForcedRecoveryError) {
        let completion = await own.run(
            .save(takeover.group, takeover.metadata, state),
            on: takeover.shard
        )
        try check(completion)
        guard case .keyspace(let replica) = state,
            case .snapshotSaved(_, _, _, _, let saved) = completion,
            !Set(replica.repairs.map(\.number)).isDisjoint(with: saved.files.map(\.number))
        else { return }
        throw .writeFailed("group \(takeover.group): cannot rewrite a damaged value file")
    }

    /// Returns the name of the survivor on which it failed.
    private func repair(_ takeover: Takeover) async -> String? {
        let repair = SurvivorRepair(others.merging([takeover.choice.own.node: own]) { $1 })
        for copy in takeover.usedCopies {
            guard await repair.repair(copy, in: takeover.choice) else { return copy.name }
        }
        return nil
    }

    /// Returns why it failed.
    ///
    /// The receiver verifies checksums, and skips the segments that it has.
    private func transfer(_ takeover: Takeover, from source: GroupCopy) async -> String? {
        let (group, metadata) = (takeover.group, takeover.metadata)
        var offset: UInt64 = 0
        while true {
            let read = SnapshotJob.read(group, metadata, offset: offset, target: ReplicaID(0))
            let chunk = await others[source.node]?.run(read, on: source.shard)
            guard case .snapshotRead(_, _, _, let total, let bytes, _) = chunk else {
                return reason(of: chunk)
            }
            guard !bytes.isEmpty else { return "a file is shorter than its snapshot says" }
            let write = SnapshotJob.receive(
                group,
                metadata,
                offset: offset,
                totalBytes: total,
                bytes: bytes
            )
            switch await own.run(write, on: takeover.shard) {
            case .snapshotReceived: return nil
            case .snapshotChunkReceived(_, _, let received, _): offset = received
            case let failure: return reason(of: failure)
            }
        }
    }

    private func check(_ completion: StorageCompletion?) throws(ForcedRecoveryError) {
        switch completion {
        case .appended, .groupsDropped, .snapshotsDropped, .snapshotSaved: return
        case _: throw .writeFailed(reason(of: completion))
        }
    }

    private func reason(of failure: StorageCompletion?) -> String {
        switch failure {
        case .failed(let reason), .snapshotNotSaved(_, _, let reason),
            .snapshotChunkRefused(_, _, let reason), .snapshotUnreadable(_, _, _, let reason, _):
            reason
        case _: "the disk is full"
        }
    }
}
