internal import MartletBytes
internal import MartletModel
internal import MartletRaftCore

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
    var commands: [(kind: CommandKind, body: ByteSlice)] {
        restored.entries.compactMap { entry in
            guard entry.kind == .command, let header = try? CommandHeader(decoding: entry.payload)
            else { return nil }
            return (header.kind, CommandHeader.body(of: entry.payload))
        }
    }

    /// Whether the replica needs no other node: it is intact, and its group consists of `node` alone.
    func isAlone(on node: NodeID) -> Bool {
        !isDamaged && latestConfiguration == GroupConfiguration(voters: [ReplicaID(node.number)])
    }
}
