internal import MartletCheckers
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel

// Views of a shard's value files. A caller must not keep them, because that pins the files.
extension ShardHost {
    var keyspacesWithFiles: [(group: GroupID, machine: KeyspaceMachine)] {
        shard.groupIDs.sorted().compactMap { group in
            shard.keyspace(group).flatMap { $0.keyspace.valueLayout == nil ? nil : (group, $0) }
        }
    }

    /// The paths of the files that the replicas' latest snapshots list.
    var listedValuePaths: [String] {
        keyspacesWithFiles.flatMap { group, machine in
            machine.files.files.map { $0.path(in: group) }
        }
    }

    func makeValueReader() -> ValueReader<GroupsDisk> {
        ValueReader(on: node.groupsDisk(on: volume), in: "groups")
    }

    /// Reads all listed files, and describes the first that is damaged or lacks a value.
    func findValueDamage() -> Violation? {
        let reader = makeValueReader()
        for (group, machine) in keyspacesWithFiles {
            for entry in machine.files.entries
            where !entry.missing.isEmpty || (try? reader.verify(entry.file, group: group)) == nil {
                return Violation(.scrubbing, "\(entry.file.path(in: group)) on \(self) is damaged")
            }
        }
        return nil
    }
}

extension ValueFile {
    func path(in group: GroupID) -> String { ValueFolder(in: "groups", of: group).path(of: number) }
}

extension Keyspace {
    var retainedVersions: [IndexRecord] { indexRecords(from: .init(), limit: .max).records }
}
