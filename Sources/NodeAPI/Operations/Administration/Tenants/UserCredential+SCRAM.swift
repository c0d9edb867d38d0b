public import MartletCryptography
public import MartletModel

// What is kept of a password, as messages have it.

extension SCRAMCredential {
    /// Nil if the mechanism is none.
    public init?(_ credential: UserCredential) {
        guard let number = UInt8(exactly: credential.mechanism),
            let mechanism = SCRAMMechanism(rawValue: number)
        else { return nil }
        self.init(
            mechanism: mechanism,
            iterations: Int(credential.iterations),
            salt: credential.salt,
            storedKey: credential.storedKey,
            serverKey: credential.serverKey
        )
    }
}

extension UserCredential {
    public init(_ credential: SCRAMCredential) {
        self.init(
            mechanism: UInt32(credential.mechanism.rawValue),
            iterations: UInt32(credential.iterations),
            salt: credential.salt,
            storedKey: credential.storedKey,
            serverKey: credential.serverKey
        )
    }
}
