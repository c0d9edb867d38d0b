import Testing

@testable import MartletSystemEnvironment

@Suite struct SystemLimitsTests {
    @Test(arguments: [(64, 8), (1_024, 672), (65_536, 58_688)])
    func clientsGetWhatTheNodeDoesNotReserve(_ limit: Int, _ clients: Int) {
        #expect(DescriptorBudget(limit: limit).clientConnections == clients)
    }

    @Test func syncfsIsUsedOnlyWhereItReportsErrors() {
        let (ext4, overlay) = (0xEF53, 0x794C_7630)
        #expect(SyncfsSupport.isReliable(kernel: (5, 17), fileSystem: ext4))
        #expect(SyncfsSupport.isReliable(kernel: (6, 1), fileSystem: ext4))
        #expect(!SyncfsSupport.isReliable(kernel: (5, 15), fileSystem: ext4))
        #expect(!SyncfsSupport.isReliable(kernel: (6, 1), fileSystem: overlay))
    }
}
