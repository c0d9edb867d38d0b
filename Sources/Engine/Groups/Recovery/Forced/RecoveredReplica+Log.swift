internal import MartletModel
internal import MartletRaftCore
internal import MartletStorage

// What a replica's whole log says, including the entries that are not known to be committed.
extension RecoveredReplica {
    var lastIndex: LogIndex { restored.entries.last?.index ?? restored.snapshot.index }
    var lastTerm: Term { restored.entries.last?.term ?? restored.snapshot.term }

    var latestConfiguration: GroupConfiguration {
        for entry in restored.entries.reversed() where entry.kind == .configuration {
            if let found = try? GroupConfiguration(decoding: entry.payload) { return found }
        }
        return restored.snapshot.configuration
    }

    /// False if the configuration comes from the list of founders, which a recovered node no longer has.
    var storesConfiguration: Bool {
        restored.snapshot.index > .zero || restored.entries.contains { $0.kind == .configuration }
    }

    /// The commands after the snapshot, in order.
    var commands: [(header: CommandHeader, body: ByteSlice)] {
        restored.entries.compactMap { entry in
            guard entry.kind == .command, let header = try? CommandHeader(decoding: entry.payload)
            else { return nil }
            return (header, CommandHeader.body(of: entry.payload))
        }
    }

    /// Whether the log is intact, has this entry, and has no command after it.
    func hasNoCommand(after index: LogIndex, in term: Term) -> Bool {
        guard !isDamaged else { return false }
        for entry in restored.entries.reversed() {
            if entry.index == index { return entry.term == term }
            if entry.kind == .command { return false }
        }
        return restored.snapshot.index == index && restored.snapshot.term == term
    }

    /// Whether the replica needs no other node: it is intact, and its group consists of `node` alone.
    func isAlone(on node: NodeID) -> Bool {
        !isDamaged && latestConfiguration == GroupConfiguration(alone: node)
    }

    /// Whether the replica has the committed entries up to another one's snapshot.
    func contains(_ metadata: SnapshotMetadata) -> Bool {
        guard metadata.index > restored.snapshot.index else { return true }
        return metadata.index <= lastIndex
            && restored.entries[metadata.index - restored.snapshot.index.next].term == metadata.term
    }

    /// A partition with the entries up to another replica's snapshot that are known to be committed.
    func committedPartition(upTo metadata: SnapshotMetadata) -> PartitionReplica? {
        guard case .partition(var replica) = source else { return nil }
        // An entry of the snapshot's term is from the same leader, and so is in the snapshot's log.
        let shared = restored.entries.last { $0.term == metadata.term }?.index ?? .zero
        let end = min(metadata.index, max(shared, restored.hardState.commitIndex))
        for entry in restored.entries where entry.index <= end && entry.kind == .command {
            guard let header = try? CommandHeader(decoding: entry.payload) else { break }
            replica.replay(header, CommandHeader.body(of: entry.payload), in: entry.term)
        }
        return replica
    }

    /// Whether records before the end of the log are known to be unreadable.
    var hasDamagedRecords: Bool {
        guard case .partition(let replica) = source else { return false }
        return !replica.flawed.isEmpty || replica.segments.segments.contains(where: \.isMissing)
    }
}

extension GroupConfiguration {
    init(alone node: NodeID) { self.init(voters: [ReplicaID(node.number)]) }
}
