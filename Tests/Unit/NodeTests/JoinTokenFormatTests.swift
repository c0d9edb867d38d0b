import MartletController
import Testing

@testable import MartletNode

@Suite struct JoinTokenFormatTests {
    /// Four uses, of which the machines `a`, `b` and `c` have used, reserved and retired one each.
    private static let stored = TopicSetting(
        name: "join.token.0123abcd",
        value: "8a83665f3798727f14f92ad0e6c99fdab08ee731d6cd644c131223fd2f4fed2a 2000 4 "
            + "ca978112ca1bbdcafac231b39a23dc4d 3e23e8160039594a33894f6564e1b134? "
            + "2e7d2c03a9507ae265ecf5b5356885a5!"
    )

    @Test func aStoredRecordKeepsItsMeaning() throws {
        let record = try #require(JoinTokenRecord(Self.stored))
        let (secret, pin) = (String(repeating: "1", count: 32), String(repeating: "0", count: 64))
        #expect(record.setting == Self.stored)
        #expect(record.matches(try #require(JoinToken("0123abcd.\(secret).\(pin)"))))
        let left = try ["a", "b", "c"].map { try record.reserved(for: $0, at: 1_999).usesLeft }
        #expect(left == [1, 1, 0])
        #expect(["a", "b"].map { record.released(by: $0).usesLeft } == [1, 2])
        #expect(throws: (any Error).self) { try record.reserved(for: "a", at: 2_000) }
    }
}
