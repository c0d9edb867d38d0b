import MartletEtcdWire
import MartletGroups
import MartletKeyspace
import MartletModel
import MartletStorage
import Testing

@Suite struct RevertCommandTests {
    @Test func theLoggedCommandKeepsItsBytes() throws {
        let fixture = ByteSlice([
            0x0a, 0x12, 0x0a, 0x01, 0x61, 0x12, 0x01, 0x62, 0x18, 0x02, 0x20, 0x03, 0x30, 0x01,
            0x38, 0x01, 0x40, 0x01, 0x48, 0x01, 0x10, 0xac, 0x02, 0x18, 0x05,
        ])
        let request = RevertRequest(
            key: "a",
            rangeEnd: "b",
            toRevision: 2,
            fromRevision: 3,
            skipsChanged: true,
            skipsEndedLeases: true,
            dropsEndedLeases: true,
            changesLeasedKeys: true
        )
        let command = RevertCommand(request: request, cost: 300, fileBytes: 5)
        #expect(command.encoded == fixture)
        let decoded = try KeyspaceCommand(CommandKind(74), decoding: fixture)
        let found: RevertCommand? = if case .revert(let found) = decoded { found } else { nil }
        #expect(found == command)
    }
}
