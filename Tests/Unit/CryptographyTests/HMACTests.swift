import MartletCryptography
import MartletModel
import Testing

/// SHA-512, HMAC and PBKDF2 by the examples of their standards.
@Suite struct HMACTests {
    static func hex(_ slice: ByteSlice) -> String {
        slice.array.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
    }

    static func repeated(_ byte: UInt8, _ count: Int) -> ByteSlice {
        ByteSlice([UInt8](repeating: byte, count: count))
    }

    /// NIST's examples of SHA-512.
    @Test func theExamplesOfSHA512Hold() {
        #expect(
            Self.hex(HashAlgorithm.sha512.digest(of: "abc"))
                == "ddaf35a193617abacc417349ae20413112e6fa4e89a97ea20a9eeee64b55d39a"
                + "2192992a274fc1a836ba3c23a3feebbd454d4423643ce80e2a9ac94fa54ca49f"
        )
        #expect(
            Self.hex(HashAlgorithm.sha512.digest(of: ""))
                == "cf83e1357eefb8bdf1542850d66d8007d620e4050b5715dc83f4a921d36ce9ce"
                + "47d0d13c5d85f2b0ff8318d2877eec2f63b931bd47417a81a538327af927da3e"
        )
        #expect(
            Self.hex(HashAlgorithm.sha512.digest(of: Self.repeated(UInt8(ascii: "a"), 1_000_000)))
                == "e718483d0ce769644e2e42c7bc15b4638e1f98b13b2044285632a803afa973eb"
                + "de0ff244877ea60a4cb0432ce577c31beb009c5c2c49aa2e4eadb217ad8cc09b"
        )
    }

    /// RFC 4231, cases 1, 2 and 6: a short key, one that is text, one longer than a block.
    @Test(arguments: [
        (
            repeated(0x0b, 20), "Hi There",
            "b0344c61d8db38535ca8afceaf0bf12b881dc200c9833da726e9376c2e32cff7",
            "87aa7cdea5ef619d4ff0b4241a1d6cb02379f4e2ce4ec2787ad0b30545e17cde"
                + "daa833b7d6b8a702038b274eaea3f4e4be9d914eeb61f1702e696c203a126854"
        ),
        (
            "Jefe", "what do ya want for nothing?",
            "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843",
            "164b7a7bfcf819e2e395fbe73b56e0a387bd64222e831fd610270cd7ea250554"
                + "9758bf75c05a994a6d034f65f8f0e6fdcaeab1a34d4a6b4b636e070a38bce737"
        ),
        (
            repeated(0xaa, 131), "Test Using Larger Than Block-Size Key - Hash Key First",
            "60e431591ee0b67f0d8a26aacbf5b77f8e0bc6213728c5140546040f0ee37f54",
            "80b24263c7c1a3ebb71493c1dd7be8b49b46d1f41b4aeec1121b013783f8f352"
                + "6b56d037e05f2598bd0fd2215d6a1e5295e64f73f63f0aec8b915a985d786598"
        ),
    ])
    func theExamplesOfHMACHold(key: ByteSlice, text: String, short: String, long: String) {
        #expect(Self.hex(HashAlgorithm.sha256.hmac(of: ByteSlice(text), key: key)) == short)
        #expect(Self.hex(HashAlgorithm.sha512.hmac(of: ByteSlice(text), key: key)) == long)
    }

    // RFC 7914, section 11, whose key is twice as long: the first half. The others are Python's.
    @Test func theExamplesOfPBKDF2Hold() {
        #expect(
            Self.hex(HashAlgorithm.sha256.pbkdf2("passwd", salt: "salt", iterations: 1))
                == "55ac046e56e3089fec1691c22544b605f94185216dde0465e68b9d57c20dacbc"
        )
        #expect(
            Self.hex(HashAlgorithm.sha256.pbkdf2("password", salt: "salt", iterations: 4_096))
                == "c5e478d59288c841aa530db6845c4c8d962893a001ce4e11a4963873aa98134a"
        )
        #expect(
            Self.hex(HashAlgorithm.sha512.pbkdf2("password", salt: "salt", iterations: 4_096))
                == "d197b1b33db0143e018b12f3d1d1479e6cdebdcc97c5c0f87f6902e072f457b5"
                + "143f30602641b3d55cd335988cb36b84376060ecd532e039b742a239434af2d5"
        )
    }
}
