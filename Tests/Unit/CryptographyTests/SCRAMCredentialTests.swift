import MartletCryptography
import MartletModel
import Testing

@Suite struct SCRAMCredentialTests {
    private static func credential(
        _ mechanism: SCRAMMechanism,
        _ password: ByteSlice = "pencil"
    ) -> SCRAMCredential {
        SCRAMCredential(
            mechanism: mechanism,
            iterations: 4_096,
            salt: "0123456789abcdef",
            password: password
        )
    }

    @Test(arguments: SCRAMMechanism.allCases)
    func itAcceptsItsPasswordAndNoOther(mechanism: SCRAMMechanism) {
        let credential = Self.credential(mechanism)
        #expect(credential.isSound)
        #expect(credential.accepts(password: "pencil"))
        #expect(!credential.accepts(password: "Pencil"))
        #expect(!credential.accepts(password: ""))
    }

    @Test(arguments: SCRAMMechanism.allCases)
    func itAcceptsAProofOfItsPasswordForThatExchangeAlone(mechanism: SCRAMMechanism) {
        let credential = Self.credential(mechanism)
        let salted = mechanism.saltedPassword(
            "pencil",
            salt: credential.salt,
            iterations: credential.iterations
        )
        let shown = SCRAMProof(mechanism: mechanism, saltedPassword: salted, of: "exchange")
        #expect(credential.accepts(proof: shown.proof, of: "exchange"))
        #expect(credential.signature(of: "exchange") == shown.signature)
        #expect(!credential.accepts(proof: shown.proof, of: "another"))
        #expect(!credential.accepts(proof: shown.proof[1..<shown.proof.count], of: "exchange"))
        #expect(!Self.credential(mechanism, "other").accepts(proof: shown.proof, of: "exchange"))
    }

    @Test func whatNobodyMayHaveIsNotSound() {
        var cheap = Self.credential(.sha256)
        cheap.iterations = 4_095
        #expect(!cheap.isSound)
        var unsalted = Self.credential(.sha256)
        unsalted.salt = ""
        #expect(!unsalted.isSound)
        var short = Self.credential(.sha512)
        short.storedKey = short.storedKey[0..<32]
        #expect(!short.isSound)
    }

    @Test func equalityLooksAtEveryByte() {
        #expect(("abc" as ByteSlice).isSecretlyEqual(to: "abc"))
        for other in ["abd", "bbc", "ab", "abcd", ""] as [ByteSlice] {
            #expect(!("abc" as ByteSlice).isSecretlyEqual(to: other))
        }
    }
}

@Suite struct DecoyTests {
    private static let model = SCRAMCredential(
        mechanism: .sha256,
        iterations: 5_000,
        salt: ByteSlice([UInt8](repeating: 1, count: 70)),
        password: "a"
    )

    @Test func aDecoyLooksLikeItsModelAndIsTheSameEachTime() {
        let decoy = SCRAMCredential.decoy(for: "eve", .sha256, like: Self.model, seed: "s")
        #expect(decoy.isSound)
        #expect(decoy.iterations == 5_000)
        #expect(decoy.salt.count == 70)
        #expect(decoy == .decoy(for: "eve", .sha256, like: Self.model, seed: "s"))
        #expect(decoy.salt != SCRAMCredential.decoy(for: "eva", .sha256, like: nil, seed: "s").salt)
        #expect(decoy.salt != SCRAMCredential.decoy(for: "eve", .sha256, like: nil, seed: "t").salt)
    }

    @Test(arguments: SCRAMMechanism.allCases)
    func withNobodyToLookLikeItIsSoundStill(mechanism: SCRAMMechanism) {
        let decoy = SCRAMCredential.decoy(for: "eve", mechanism, like: nil, seed: "")
        #expect(decoy.isSound)
        #expect(!decoy.accepts(password: ""))
    }
}
