public import MartletModel
internal import MartletRaftCore
internal import MartletStorage

/// What reading all of the survivors' segments and values has found.
public struct RecordSurvey: Sendable {
    /// The damage in one survivor's copy of a partition.
    struct Finding: Sendable {
        var segments: [StoppedReplica.Damage]

        /// Whether the other survivors have every record that it costs.
        var isRepairable = true
    }

    var findingsByGroup: [GroupID: [NodeID: Finding]] = [:]
    var values: [GroupID: SurvivorValues.Finding] = [:]

    public init() {}

    public var isEmpty: Bool { findingsByGroup.isEmpty && values.isEmpty }
}

/// Finds damaged records on stopped nodes, and repairs them from each other as running nodes would.
///
/// After the recovery there is no peer to repair from, so the damage cannot be left to the scrubber.
public struct SurvivorRepair {
    private let storage: [NodeID: any SurvivorStorage]

    public init(_ storage: [NodeID: any SurvivorStorage]) { self.storage = storage }

    /// Reads every copy of the partitions that `recovery` takes over, and its keyspaces; changes nothing.
    public func survey(_ recovery: ForcedRecovery) async -> RecordSurvey {
        var survey = RecordSurvey()
        for takeover in recovery.takeovers {
            let choice = takeover.choice
            if case .saved(.keyspace(let replica)) = takeover.snapshot {
                let finding = SurvivorValues(choice).survey(replica.keyspace)
                if finding != .init() { survey.values[takeover.group] = finding }
            }
            for copy in choice.copies {
                guard case .partition(let state) = copy.replica.source else { continue }
                var replica = open(copy, state)
                var finding = RecordSurvey.Finding(segments: await replica.findDamage())
                guard !finding.segments.isEmpty else { continue }
                let sources = sources(for: copy, in: choice)
                for damage in finding.segments where finding.isRepairable {
                    finding.isRepairable = await replica.repair(damage, from: sources).isComplete
                }
                survey.findingsByGroup[copy.replica.id, default: [:]][copy.node] = finding
            }
        }
        return survey
    }

    /// Rewrites the damaged segments of `copy`, and returns false if that failed.
    ///
    /// The old files stay until the directory is opened again, so the copy remains a source for others.
    func repair(_ copy: GroupCopy, in choice: CopyChoice) async -> Bool {
        guard let finding = copy.finding, case .partition(var state) = copy.replica.source else {
            return true
        }
        var replica = open(copy, state)
        let sources = sources(for: copy, in: choice)
        for damage in finding.segments {
            let (repair, isComplete) = await replica.repair(damage, from: sources)
            state.repair = repair
            let metadata = copy.replica.restored.snapshot
            let save = SnapshotJob.save(copy.replica.id, metadata, .partition(state))
            let completion = await storage[copy.node]?.run(save, on: copy.shard)
            guard case .snapshotSaved(_, _, _, let saved, _) = completion else { return false }
            // A segment with read errors and no other copy stays as it is.
            let isUnchanged = saved.segments.contains(where: repair.segment.isEdition)
            if isUnchanged, isComplete || !choice.lacksRecords { return false }
            state.segments = saved
        }
        return true
    }

    private func sources(for damaged: GroupCopy, in choice: CopyChoice) -> [StoppedReplica] {
        choice.copies.filter { $0.node != damaged.node }.compactMap { copy in
            copy.replica.committedPartition(upTo: damaged.replica.restored.snapshot)
                .map { open(copy, $0) }
        }
    }

    private func open(_ copy: GroupCopy, _ state: PartitionReplica) -> StoppedReplica {
        StoppedReplica(copy.replica.id, on: copy.node, state: state) { read in
            let completion = await storage[copy.node]?.run(.examine(read), on: copy.shard)
            guard case .examined(let outcome) = completion else { return nil }
            return outcome
        }
    }
}
