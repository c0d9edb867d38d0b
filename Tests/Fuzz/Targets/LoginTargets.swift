import MartletCryptography
import MartletKafkaWire
import MartletModel

/// What anybody may say on Kafka's port before a login.
///
/// A separator is one byte, and the part behind it sixteen; the limit on requests of strangers bounds them.
extension FuzzTarget {
    static let loginTargets: [FuzzTarget] = [
        FuzzTarget("sasl", bytesPerByte: 64, samples: loginSamples, login)
    ]

    private static let opening: ByteSlice = "n,a=a=2Cb,n=a=2Cb,r=nonce"

    /// Of no password that anybody knows.
    private static let stranger = SCRAMCredential(
        mechanism: .sha256,
        iterations: 4_096,
        salt: "salt",
        storedKey: ByteSlice([UInt8](repeating: 1, count: 32)),
        serverKey: ByteSlice([UInt8](repeating: 2, count: 32))
    )

    private static func loginSamples() -> [ByteSlice] {
        let header = Base64.encode("n,a=a=2Cb,")
        return [
            PlainMessage(user: "ann", password: "secret").encoded, opening,
            ByteSlice("c=\(header),r=nonceours,p=\(Base64.encode(stranger.storedKey))"),
            OAuthBearerMessage(token: "a.b.c", authorizationID: "a,b").encoded,
        ]
    }

    /// The input is the message of PLAIN or OAUTHBEARER, SCRAM's first, and its proof.
    private static func login(_ input: ByteSlice, _ run: FuzzRun) {
        if let plain = run.decoding({ try? PlainMessage(decoding: input) }) {
            let again = try? PlainMessage(decoding: plain.encoded)
            run.expect(again == plain, "\(plain.user) came back changed")
        }
        if let bearer = run.decoding({ try? OAuthBearerMessage(decoding: input) }) {
            let again = try? OAuthBearerMessage(decoding: bearer.encoded)
            run.expect(again == bearer, "an OAUTHBEARER message changed in a round trip")
        }
        let first = run.decoding { try? SCRAMOpening(decoding: input) }
        let challenge = (first ?? (try? SCRAMOpening(decoding: opening)))?
            .challenge(stranger, ownNonce: "ours")
        let signature = run.decoding { try? challenge?.answer(to: input) }
        run.expect(challenge != nil && signature == nil, "a login without the password")
    }
}
