public import MartletModel

extension SCRAMCredential {
    /// A credential for a user whom nobody knows, which no password opens.
    ///
    /// It looks like `model`, and for one name and seed it is always the same, so that to ask for a
    /// user's salt does not tell whether there is such a user (RFC 5802, section 5.1).
    public static func decoy(
        for user: String,
        _ mechanism: SCRAMMechanism,
        like model: SCRAMCredential?,
        seed: ByteSlice
    ) -> SCRAMCredential {
        let hmac = { (text: String) in HashAlgorithm.sha512.hmac(of: ByteSlice(text), key: seed) }
        var salt: [UInt8] = []
        let saltCount = model?.salt.count ?? Self.saltBytes
        while salt.count < saltCount {
            salt += hmac("salt \(salt.count) \(mechanism.name) \(user)").array
        }
        return SCRAMCredential(
            mechanism: mechanism,
            iterations: model?.iterations ?? Self.iterationsByDefault,
            salt: ByteSlice(Array(salt.prefix(saltCount))),
            // Of which key this is the digest nobody knows.
            storedKey: hmac("key \(user)")[0..<mechanism.digestBytes],
            serverKey: hmac("server \(user)")[0..<mechanism.digestBytes]
        )
    }

    /// Chooses what a user's decoy looks like.
    public static func decoyNumber(of user: String, seed: ByteSlice) -> UInt64 {
        HashAlgorithm.sha512.hmac(of: ByteSlice("like \(user)"), key: seed)[0..<8].array
            .reduce(0) { $0 << 8 | UInt64($1) }
    }
}
