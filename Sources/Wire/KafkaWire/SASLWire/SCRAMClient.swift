public import MartletCryptography
public import MartletModel

/// The client's side of SCRAM: says who it is, then shows that it knows the password.
public struct SCRAMClient: Sendable {
    private let mechanism: SCRAMMechanism
    private let password: ByteSlice
    private let nonce: String
    private let bare: ByteSlice

    /// `nonce` is new each time, and printable without a comma.
    public init(
        mechanism: SCRAMMechanism,
        user: String,
        password: ByteSlice,
        nonce: String
    ) {
        self.mechanism = mechanism
        self.password = password
        self.nonce = nonce
        bare = ByteSlice("n=\(SCRAMAttribute.escaped(user)),r=\(nonce)")
    }

    public var firstMessage: ByteSlice { ByteSlice("n,,\(bare)") }

    /// The proof, and what the server must say to it if it knows the user.
    public func answer(
        to challenge: ByteSlice
    ) throws(SASLError) -> (message: ByteSlice, expected: ByteSlice) {
        let parts = challenge.parts(between: UInt8(ascii: ","))
        guard parts.count >= 3 else {
            throw .malformed("the challenge must have 'r=', 's=' and 'i='")
        }
        let whole = try SCRAMAttribute.value("r", in: parts[0])
        guard whole.text.hasPrefix(nonce), whole.count > nonce.utf8.count else {
            throw .malformed("the nonce in 'r=' does not match")
        }
        let salt = try SCRAMAttribute.decoded("s", in: parts[1])
        // A server that wants few wants to learn the password; one that wants very many, our time.
        guard let iterations = Int(try SCRAMAttribute.value("i", in: parts[2]).text),
            (SCRAMCredential.iterationsAllowed.lowerBound...Self.iterationsMax).contains(iterations)
        else { throw .malformed("the iteration count in 'i=' is out of range") }
        let saltedPassword = mechanism.saltedPassword(
            password,
            salt: salt,
            iterations: iterations
        )
        let final = ByteSlice("c=biws,r=\(whole)")
        let proof = SCRAMProof(
            mechanism: mechanism,
            saltedPassword: saltedPassword,
            of: .joined(bare, challenge, final, by: ",")
        )
        return (
            ByteSlice("\(final),p=\(Base64.encode(proof.proof))"),
            ByteSlice("v=\(Base64.encode(proof.signature))")
        )
    }

    /// Of servers that are not Martlet's, too.
    private static let iterationsMax = 1_000_000
}
