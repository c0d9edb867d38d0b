import MartletModel
import Testing

@testable import MartletOperations

@Suite struct LineageTests {
    private func floor(
        _ stored: ByteSlice?,
        isAltered: Bool = false,
        resets: UInt32 = 0,
        highest: Int64 = 7
    ) -> Int64 {
        Lineage(
            stored: stored.map { KeyValue(key: Lineage.key, value: $0) },
            isAltered: isAltered,
            origin: "a/0",
            resets: resets,
            highest: highest,
            nowSeconds: 1_768_225_600
        ).floor
    }

    @Test func anUnbrokenHistoryKeepsItsFloor() {
        #expect(floor(nil) == 0)
        #expect(floor("a/0 1 500", resets: 1) == 500)
        #expect(floor("a/0 2 500", resets: 1) == 500)
    }

    @Test func everyBreakRaisesIt() {
        #expect(floor("b/0 0 0") == 1_020_000)
        #expect(floor("a/0 0 0", isAltered: true) == 1_025_000)
        #expect(floor("a/0 0 9223372036854775807") == 1_020_000)
        #expect(floor(nil, resets: 1) == 1_040_000)
        #expect(floor("a/0 1 0", resets: 2) == 1_060_000)
        #expect(floor("b/0 0 0", highest: 5_000_000) == 5_020_000)
    }
}
