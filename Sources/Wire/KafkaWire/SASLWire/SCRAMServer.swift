public import MartletCryptography
public import MartletModel

// SASLWire: what a client and a server say to each other until they know that both know a password.
//
//     client: n,,n=alice,r=…            → SCRAMOpening
//     server: r=…,s=SALT,i=8192         ← SCRAMChallenge
//     client: c=biws,r=…,p=PROOF        → SCRAMChallenge.answer
//     server: v=SIGNATURE               ←
//
// RFC 5802 and RFC 7677, without channel binding, which Kafka's clients do not have. PLAIN is one
// message: PlainMessage.

/// The client's first word: who it says it is.
public struct SCRAMOpening: Sendable {
    public let user: String

    /// The part that counts for what is signed, and the part in front of it, which is repeated.
    private let bare: ByteSlice
    private let header: ByteSlice
    private let nonce: ByteSlice

    public init(decoding message: ByteSlice) throws(SASLError) {
        let parts = message.parts(between: UInt8(ascii: ","))
        guard parts.count >= 4 else { throw .malformed("the client-first message is too short") }
        switch parts[0] {
        case "n", "y": break
        default:
            throw parts[0].count > 1 && parts[0][0] == UInt8(ascii: "p")
                ? .channelBindingUnsupported
                : .malformed("the client-first message has no GS2 header")
        }
        user = try SCRAMAttribute.name(SCRAMAttribute.value("n", in: parts[2]))
        if !parts[1].isEmpty {
            let other = try SCRAMAttribute.name(SCRAMAttribute.value("a", in: parts[1]))
            guard other.utf8.elementsEqual(user.utf8) else { throw .otherIdentity }
        }
        nonce = try SCRAMAttribute.value("r", in: parts[3])
        guard !nonce.isEmpty else { throw .malformed("'r=' is empty") }
        // Kafka's delegation tokens come as an extension, and are no users.
        guard parts.count == 4 else { throw .malformed("SCRAM extensions are not supported") }
        header = message[0..<parts[0].count + parts[1].count + 2]
        bare = message[header.count..<message.count]
    }

    /// What the client must know to make its proof.
    ///
    /// `ownNonce` is new each time, and printable without a comma.
    public func challenge(_ credential: SCRAMCredential, ownNonce: ByteSlice) -> SCRAMChallenge {
        let whole = ByteSlice(nonce.array + ownNonce.array)
        let salt = Base64.encode(credential.salt)
        let message = ByteSlice("r=\(whole),s=\(salt),i=\(credential.iterations)")
        return SCRAMChallenge(
            message: message,
            credential: credential,
            nonce: whole,
            header: header,
            said: .joined(bare, message, by: ",")
        )
    }
}

/// What the server has asked for, until the client proves that it knows the password.
public struct SCRAMChallenge: Sendable {
    public let message: ByteSlice
    let credential: SCRAMCredential
    let nonce: ByteSlice
    let header: ByteSlice
    let said: ByteSlice

    /// The server's last word, if the client knows the password.
    public func answer(to message: ByteSlice) throws(SASLError) -> ByteSlice {
        let parts = message.parts(between: UInt8(ascii: ","))
        guard parts.count == 3 else {
            throw .malformed("the client-final message must have 'c=', 'r=' and 'p='")
        }
        guard try SCRAMAttribute.decoded("c", in: parts[0]) == header else {
            throw .malformed("'c=' does not match the GS2 header")
        }
        // librdkafka before 2.6.1 repeats its own part in front (confluentinc/librdkafka#4895), and Kafka
        // takes that, too. The proof is of what was sent.
        guard try SCRAMAttribute.value("r", in: parts[1]).ends(with: nonce) else {
            throw .malformed("the nonce in 'r=' does not match")
        }
        let proof = try SCRAMAttribute.decoded("p", in: parts[2])
        let exchange = ByteSlice.joined(said, .joined(parts[0], parts[1], by: ","), by: ",")
        guard credential.accepts(proof: proof, of: exchange) else { throw .refused }
        return ByteSlice("v=\(Base64.encode(credential.signature(of: exchange)))")
    }
}

extension ByteSlice {
    fileprivate func ends(with other: ByteSlice) -> Bool {
        count >= other.count && self[count - other.count..<count] == other
    }
}
