import MartletModel
import Testing

@Suite struct Base64Tests {
    /// RFC 4648, section 10.
    @Test(arguments: [
        ("", ""), ("f", "Zg=="), ("fo", "Zm8="), ("foo", "Zm9v"), ("foob", "Zm9vYg=="),
        ("fooba", "Zm9vYmE="), ("foobar", "Zm9vYmFy"),
    ])
    func matchesTheRFCVectors(plain: String, encoded: String) {
        #expect(Base64.encode(ByteSlice(plain)).text == encoded)
        #expect(Base64.decode(Array(encoded.utf8)) == Array(plain.utf8))
        #expect(Base64.decode(Array(encoded.filter { $0 != "=" }.utf8)) == Array(plain.utf8))
    }

    @Test(arguments: ["+/8=", "-_8=", "-_8", "+_9"])
    func acceptsBothAlphabetsAndUnusedBits(text: String) {
        #expect(Base64.decode(Array(text.utf8)) == [0xfb, 0xff])
    }

    @Test(arguments: [
        "Z", "Zg=", "Zg===", "Z===", "=", "====", "Zm9v=", "Zg==Zg==", "Zm 9", "Zm9\n", "Zmä",
        "Zm9\0",
    ])
    func rejectsMalformedText(text: String) {
        #expect(Base64.decode(Array(text.utf8)) == nil)
    }
}
