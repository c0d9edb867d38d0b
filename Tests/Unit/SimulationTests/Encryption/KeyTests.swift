import Foundation
import MartletStorage
import Testing

struct KeyTests {
    private static let bytes = (0..<32).map { UInt8(200 - $0) }
    private static let hex = bytes.map { String($0, radix: 16) }.joined()
    private static let base64 = Data(bytes).base64EncodedString()

    @Test(arguments: [hex, hex.uppercased() + "\r\n", " \(base64)\n", String(base64.dropLast())])
    func everySpellingIsTheSameKey(text: String) throws {
        let raw = try #require(LocalWrappingKey(raw: Self.bytes))
        #expect(LocalWrappingKey(text: text)?.fingerprint == raw.fingerprint)
    }

    @Test(arguments: ["", "password", String(hex.prefix(32)), String(hex.dropLast()), hex + hex])
    func passwordsAndOtherLengthsAreRejected(text: String) {
        #expect(LocalWrappingKey(text: text) == nil)
        #expect(LocalWrappingKey(raw: Array(text.utf8)) == nil)
    }

    @Test func aKeyringUnwrapsOnlyWithItsKey() throws {
        let random = SeededRandom(1)
        var keyring = Keyring(random: random)
        let first = keyring.activeID
        let isRotated = keyring.rotate(random: random)
        #expect(isRotated && keyring.ids == [first, keyring.activeID])
        let key = try #require(LocalWrappingKey(raw: Self.bytes))
        let wrapped = key.wrap(keyring.encoded, random: random)
        #expect(key.unwrap(wrapped).flatMap(Keyring.init(decoding:))?.encoded == keyring.encoded)
        let other = try #require(LocalWrappingKey(raw: Self.bytes.reversed()))
        #expect(other.unwrap(wrapped) == nil && other.fingerprint != key.fingerprint)
    }

    @Test func invalidAndFullKeyringsAreRejected() throws {
        let entry = Keyring(random: SeededRandom(1)).encoded
        for bytes in [[], Array(entry.dropLast()), entry + entry] {
            #expect(Keyring(decoding: bytes) == nil)
        }
        let entries = (0..<Keyring.keysMax).flatMap { (number: Int) -> [UInt8] in
            [UInt8(number >> 8), UInt8(number & 255)] + entry.dropFirst(2)
        }
        var full = try #require(Keyring(decoding: entries))
        let isRotated = full.rotate(random: SeededRandom(1))
        #expect(!isRotated)
    }
}
