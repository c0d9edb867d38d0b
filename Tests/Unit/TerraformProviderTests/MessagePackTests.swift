import MartletModel
import Testing

@testable import MartletTerraformProvider

@Suite struct MessagePackTests {
    private static let sample = Value.map([
        "a": .list([.null, .unknown, .bool(true), .integer(.min), .integer(.max), .integer(-1)]),
        "é": .map(["": .string(String(repeating: "x", count: 300))]),
    ])

    private static let encodings: [([UInt8], Value)] = [
        ([0x7f], .integer(127)), ([0xe0], .integer(-32)), ([0xcc, 0xff], .integer(255)),
        ([0xcd, 1, 0], .integer(256)), ([0xd0, 0x80], .integer(-128)),
        ([0xd1, 0xff, 0], .integer(-256)), ([0xd2, 0, 1, 0, 0], .integer(65_536)),
        ([0xcf, 0x80, 0, 0, 0, 0, 0, 0, 0], .otherNumber),
        ([0xcb, 0x3f, 0xf8, 0, 0, 0, 0, 0, 0], .otherNumber), ([0xa1, 0x61], .string("a")),
        ([0xd9, 1, 0x61], .string("a")), ([0xdc, 0, 1, 0xc2], .list([.bool(false)])),
        ([0x81, 0xa1, 0x61, 0xc0], .map(["a": .null])), ([0xd4, 0, 0], .unknown),
        // An unknown value that is known not to be null.
        ([0xc7, 3, 12, 0x81, 1, 0xc2], .unknown),
    ]

    @Test(arguments: encodings) func compactFormatsAreRead(bytes: [UInt8], value: Value) throws {
        #expect(try Value(messagePack: ByteSlice(bytes)) == value)
    }

    @Test func aValueSurvivesARoundTripAndNoPartOfItIsAValue() throws {
        let bytes = Self.sample.messagePack
        #expect(try Value(messagePack: bytes) == Self.sample)
        for count in 0..<bytes.count {
            #expect(throws: DecodeError.self) { try Value(messagePack: bytes[0..<count]) }
        }
    }

    @Test(arguments: [
        [UInt8](repeating: 0x91, count: 100_000), [0xdd, 0xff, 0xff, 0xff, 0xff], [0xc1],
        [0xdb, 0xff, 0xff, 0xff, 0xff], [0xc9, 0xff, 0xff, 0xff, 0xff], [0x81, 1, 1], [0xc0, 0xc0],
    ])
    func malformedInputIsAnError(bytes: [UInt8]) {
        #expect(throws: DecodeError.self) { try Value(messagePack: ByteSlice(bytes)) }
    }
}
