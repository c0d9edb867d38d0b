import MartletCryptography
import MartletKafkaWire
import MartletModel
import Testing

@Suite struct SCRAMTests {
    private static let salt = ByteSlice(Base64.decode(Array("W22ZaJ0SNY7soEsUEjb6gQ==".utf8)) ?? [])

    private static func credential(_ mechanism: SCRAMMechanism) -> SCRAMCredential {
        SCRAMCredential(mechanism: mechanism, iterations: 4_096, salt: salt, password: "pencil")
    }

    private static let first: ByteSlice = "n,,n=user,r=rOprNGfwEbeRWgbNEkqO"
    private static let challenge: ByteSlice =
        "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096"
    private static let final = "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"

    /// RFC 7677, section 3; the same for SHA-512 was computed by Python's hashlib.
    static let examples: [(SCRAMMechanism, proof: String, signature: String)] = [
        (
            .sha256, "dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=",
            "6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="
        ),
        (
            .sha512,
            "gMGXRcevScNtxZ6/8lQYpGtnsNAc3mGcmNomv+xnoOMw+3R2xNJdMNnzMlTN8PPC6wdp6dybEmDYXYTxwnYPJQ==",
            "ZQnYEgWQMFmmsM8aQMF0nDDCy/AgCzkwk8CmMZYcMg0vSVlKDanekLtifDSeVGT4+5ZxXnJq199RVG2rR7N7Zw=="
        ),
    ]

    private static func opened(_ mechanism: SCRAMMechanism) throws -> SCRAMChallenge {
        try SCRAMOpening(decoding: first).challenge(
            credential(mechanism),
            ownNonce: "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
        )
    }

    @Test(arguments: examples)
    func theExampleHoldsOnBothSides(
        mechanism: SCRAMMechanism,
        proof: String,
        signature: String
    ) throws {
        let client = SCRAMClient(
            mechanism: mechanism,
            user: "user",
            password: "pencil",
            nonce: "rOprNGfwEbeRWgbNEkqO"
        )
        #expect(client.firstMessage == Self.first)
        let challenge = try Self.opened(mechanism)
        #expect(challenge.message == Self.challenge)
        let answer = try client.answer(to: challenge.message)
        #expect(answer.message == ByteSlice("\(Self.final),p=\(proof)"))
        #expect(answer.expected == ByteSlice("v=\(signature)"))
        #expect(try challenge.answer(to: answer.message) == answer.expected)
    }

    /// As librdkafka before 2.6.1 has it.
    @Test(arguments: SCRAMMechanism.allCases)
    func aClientMayRepeatItsPartOfTheNonce(mechanism: SCRAMMechanism) throws {
        let challenge = try Self.opened(mechanism)
        let final = Self.final.replacing("r=", with: "r=rOprNGfwEbeRWgbNEkqO")
        let proof = SCRAMProof(
            mechanism: mechanism,
            saltedPassword: mechanism.saltedPassword("pencil", salt: Self.salt, iterations: 4_096),
            of: ByteSlice("n=user,r=rOprNGfwEbeRWgbNEkqO,\(Self.challenge),\(final)")
        )
        let answer = try challenge.answer(
            to: ByteSlice("\(final),p=\(Base64.encode(proof.proof))")
        )
        #expect(answer == ByteSlice("v=\(Base64.encode(proof.signature))"))
    }

    @Test func aWrongPasswordIsRefused() throws {
        let client = SCRAMClient(
            mechanism: .sha256,
            user: "user",
            password: "pen",
            nonce: "rOprNGfwEbeRWgbNEkqO"
        )
        let challenge = try Self.opened(.sha256)
        let answer = try client.answer(to: challenge.message)
        #expect(throws: SASLError.refused) { try challenge.answer(to: answer.message) }
    }

    @Test func aProofOfAnotherLoginIsRefused() throws {
        let client = SCRAMClient(
            mechanism: .sha256,
            user: "user",
            password: "pencil",
            nonce: "rOprNGfwEbeRWgbNEkqO"
        )
        let answer = try client.answer(to: try Self.opened(.sha256).message)
        let later = try SCRAMOpening(decoding: Self.first)
            .challenge(Self.credential(.sha256), ownNonce: "new")
        #expect(throws: SASLError.self) { try later.answer(to: answer.message) }
    }

    @Test func aNameMayHaveCommasAndEqualsSigns() throws {
        let client = SCRAMClient(
            mechanism: .sha256,
            user: "a,b=c",
            password: "x",
            nonce: "r"
        )
        #expect(client.firstMessage == "n,,n=a=2Cb=3Dc,r=r")
        #expect(try SCRAMOpening(decoding: client.firstMessage).user == "a,b=c")
    }

    @Test(
        arguments: [
            "", "n", "n,,", "n,,n=user", "n,,n=,r=x", "n,,n=user,r=", "n,,r=x,n=user",
            "n,,n=us=er,r=x", "n,,m=1,n=user,r=x", "x,,n=user,r=x", "p=tls-unique,,n=user,r=x",
            "n,a=other,n=user,r=x", "n,,n=user,r=x,tokenauth=true",
        ] as [ByteSlice]
    )
    func aFirstWordThatIsNoneIsRefused(message: ByteSlice) {
        #expect(throws: SASLError.self) { try SCRAMOpening(decoding: message) }
    }

    @Test(
        arguments: [
            "", "c=biws", "\(final)", "\(final),p=", "\(final),p=AAAA", "\(final),p=!",
            "c=eSws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=AAAA",
            "c=biws,r=rOprNGfwEbeRWgbNEkqO,p=AAAA",
        ]
    )
    func aProofThatIsNoneIsRefused(message: String) throws {
        let challenge = try Self.opened(.sha256)
        #expect(throws: SASLError.self) { try challenge.answer(to: ByteSlice(message)) }
    }

    @Test(
        arguments: [
            "", "r=other,s=AAAA,i=4096", "r=mine,s=AAAA,i=4096", "r=minex,s=AAAA,i=1",
            "r=minex,s=AAAA,i=9999999999", "r=minex,s=!,i=4096", "e=other-error",
        ] as [ByteSlice]
    )
    func aClientDoesNotFollowAServerThatIsNone(challenge: ByteSlice) {
        let client = SCRAMClient(mechanism: .sha256, user: "a", password: "b", nonce: "mine")
        #expect(throws: SASLError.self) { try client.answer(to: challenge) }
    }
}

@Suite struct PlainTests {
    @Test func aMessageComesBack() throws {
        let message = PlainMessage(user: "alice", password: "s3,=\u{e9}")
        #expect(message.encoded == "\0alice\0s3,=\u{e9}")
        #expect(try PlainMessage(decoding: message.encoded) == message)
        #expect(try PlainMessage(decoding: "alice\0alice\0x").user == "alice")
    }

    @Test(
        arguments: ["", "alice", "\0alice", "\0\0x", "\0alice\0", "\0a\0b\0c", "bob\0alice\0x"]
            as [ByteSlice]
    )
    func whatIsNoneIsRefused(message: ByteSlice) {
        #expect(throws: SASLError.self) { try PlainMessage(decoding: message) }
    }
}
