internal import MartletController
internal import MartletEnvironment
internal import MartletKeyspace
internal import MartletModel
internal import MartletRaftCore
internal import MartletStreams

// The state at the end of a replica's log. As in a shard, a command that does not decode is skipped.
extension RecoveredReplica {
    func replayedMetadata() throws(ForcedRecoveryError) -> MetadataImage {
        guard case .control(let image) = source else { throw .noMetadata }
        var controller = Controller(image: image)
        let catalog = CommandCatalog()
        for (header, body) in commands {
            guard catalog[header.kind] != nil else { throw .newerVersion }
            if let record = try? ClusterRecord(header.kind, decoding: body) {
                _ = controller.apply(record)
            }
        }
        // The other groups' logs may then have commands that this version would skip.
        guard controller.image.level ?? .first <= .newest else { throw .newerVersion }
        return controller.image
    }

    /// Returns false if it stopped before a transaction that compares a lost value with `<` or `>`.
    func replay(
        over keyspace: inout Keyspace,
        reading values: SurvivorValues
    ) throws(StorageError) -> Bool {
        for (header, body) in commands {
            guard let command = try? KeyspaceCommand(header.kind, decoding: body) else { continue }
            if keyspace.isQuick(command, returnsValues: false, keysMax: .max) {
                _ = keyspace.apply(
                    command,
                    at: header.time,
                    by: header.login,
                    within: header.prefixes,
                    returnsValues: false
                )
                continue
            }
            let readable = keyspace.reading(from: values)
            guard
                let applied = try? readable.applying(
                    command,
                    at: header.time,
                    by: header.login,
                    within: header.prefixes,
                    returnsValues: false
                )
            else {
                try values.checkLastRead()
                return false
            }
            keyspace = applied.keyspace
        }
        return true
    }

    func replayedPartition() -> Partition? {
        guard case .partition(var replica) = source else { return nil }
        for entry in restored.entries where entry.kind == .command {
            guard let header = try? CommandHeader(decoding: entry.payload) else { continue }
            replica.replay(header, CommandHeader.body(of: entry.payload), in: entry.term)
        }
        return replica.partition
    }

    func replay(over state: inout CoordinatorState) {
        for (header, body) in commands { try? state.apply(header, body) }
    }
}
