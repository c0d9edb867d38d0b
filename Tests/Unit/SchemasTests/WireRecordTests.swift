import MartletSchemas
import Testing

struct WireRecordTests {
    @Test func theHeaderHoldsABigEndianID() throws {
        let bytes: [UInt8] = [9, 0, 0, 1, 2, 3, 42]
        let record = try #require(WireRecord(bytes.dropFirst()))
        #expect(record.schemaID == 0x01_0203)
        #expect(record.payload == [42])
    }

    @Test(arguments: [[], [0, 0, 0, 0], [1, 0, 0, 0, 1, 2]] as [[UInt8]])
    func otherBytesAreNotFramed(_ bytes: [UInt8]) {
        #expect(WireRecord(bytes) == nil)
    }
}
