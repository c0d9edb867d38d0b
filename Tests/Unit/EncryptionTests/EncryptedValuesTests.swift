import MartletBytes
import MartletEncryption
import MartletEnvironment
import MartletKeyspace
import MartletKeyspaceModel
import MartletModel
import MartletValueFiles
import Testing

@testable import MartletSimulation

@Suite struct EncryptedValuesTests {
    @Test func valuesAreEncryptedAndSurviveARotationAndDamageToAnotherBlock() throws {
        let (rig, group, history) = (Rig(seed: 1), GroupID(2_000), HistoryID(seed: 7))
        var random = SeededGenerator(seed: 1, subsystem: "values")
        let values = (0..<40).map { _ in
            ByteSlice((0..<4_096).map { _ in UInt8(truncatingIfNeeded: random.next()) })
        }
        var replica = KeyspaceReplica()
        replica.flushesTail = true
        let commands: [KeyspaceCommand] =
            [.useValueFiles(ValueLayout(history: history, inlineBytesMax: 8))]
            + values.map { .put(PutRequest(key: "key", value: $0)) }
        for command in commands { _ = replica.keyspace.apply(command, at: .zero) }
        let files = try ValueStore(on: rig.disk, in: "groups").flush(replica, of: group).manifest
        rig.crash()

        let path = ValueFolder(in: "groups", of: group).path(of: 1)
        let stored = try #require(rig.raw.file(at: path)).read(at: 0, count: 1_000)
        #expect(stored.firstRange(of: values[0][0..<16].array) == nil)
        _ = rig.raw.rot(path, in: 500..<600)
        #expect(try [ValueStore(on: rig.disk, in: "groups").open(1, of: group)] == files.files)
        let reader = ValueReader(on: rig.disk, in: "groups")
        for (index, value) in values.enumerated() {
            let position = ChangePosition(revision: Revision(Int64(index) + 2))
            let handle = ValueHandle(
                history: history,
                position: position,
                digest: ValueDigest(of: value)
            )
            let found = try? reader.value(of: handle, in: files, group: group)
            #expect(found == (index < 8 ? nil : value))
        }
    }
}
