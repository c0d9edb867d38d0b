import Foundation
import MartletModel
import MartletStorage
import MartletSystemEnvironment

@testable import MartletGroups

/// A temporary data directory, in which one group's state is saved and loaded as by a restart.
final class SnapshotFolder {
    private struct WrongMachine: Error {}

    let group = GroupID(2_000)
    let disk: SystemDisk
    private let root = FileManager.default.temporaryDirectory.path + "/extremes-\(UUID())"
    private var index = LogIndex.zero

    init() throws {
        try FileManager.default.createDirectory(atPath: root, withIntermediateDirectories: true)
        disk = SystemDisk(root: root)
    }

    deinit { try? FileManager.default.removeItem(atPath: root) }

    func reloaded<State: MachineSnapshot>(_ state: State) throws -> State {
        try loaded { try SnapshotCodec.save(SnapshotSource(state), to: $0) }
    }

    func loaded<State: MachineSnapshot>(chunks: [[UInt8]]) throws -> State {
        try loaded { writer in for chunk in chunks { try writer.append(ByteSlice(chunk)) } }
    }

    private func loaded<State: MachineSnapshot>(
        _ write: (SnapshotWriter<SystemDisk>) throws -> Void
    ) throws -> State {
        let store = try SnapshotStore(on: disk, in: "groups", settings: JournalSettings())
        index = index.next
        let writer = store.begin(group: group, index: index, term: Term(1), metadata: .empty)
        try write(writer)
        let source = try SnapshotCodec.source(of: try writer.finish(), of: group, from: store)
        guard let loaded = source.value as? State else { throw WrongMachine() }
        return loaded
    }
}
