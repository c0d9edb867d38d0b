import MartletCryptography
import MartletModel
import Testing

@Suite struct BcryptHashTests {
    private static let text = "$2a$04$abcdefghijklmnopqrstuum174eFeoTj0DHmtuueFaS3Wde4P7wHG"
    private static let longText = "$2a$04$abcdefghijklmnopqrstuubzadhGtS2zEF.gu0yd0opP6cVzb.e0i"

    @Test func onlyThePasswordMatches() throws {
        let hash = try #require(BcryptHash(text: ByteSlice(Self.text)))
        #expect(hash.accepts(password: "pässword") == true)
        for wrong: ByteSlice in ["", "password", "pässword ", "pässword\0more"] {
            #expect(hash.accepts(password: wrong) == false)
        }
    }

    @Test func aPasswordEndsAfter72Bytes() throws {
        let hash = try #require(BcryptHash(text: ByteSlice(Self.longText)))
        #expect(hash.accepts(password: ByteSlice(String(repeating: "x", count: 2_000))) == true)
        #expect(hash.accepts(password: ByteSlice(String(repeating: "x", count: 71))) == false)
    }

    @Test(arguments: ["$2a$03$", "$2a$15$", "$2a$31$", "$2a$1x$", "$2x$10$", "$6$abc$", "$2a$10"])
    func otherSchemesAndCostsAreRejected(prefix: String) {
        #expect(BcryptHash(text: ByteSlice(prefix + Self.text.dropFirst(7))) == nil)
    }
}
