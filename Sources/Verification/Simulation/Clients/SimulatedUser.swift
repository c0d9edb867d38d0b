internal import MartletCryptography
internal import MartletModel

/// The user with which Kafka clients log in, by SCRAM-SHA-256.
///
/// Its salted password is a constant, so no run spends time on key derivation.
enum SimulatedUser {
    static let name = "producer"
    static let mechanism = SCRAMMechanism.sha256
    static let saltedPassword = ByteSlice([UInt8](repeating: 7, count: 32))

    static var creation: SetUserRequest {
        let credential = SCRAMCredential(
            mechanism: mechanism,
            iterations: SCRAMCredential.iterationsAllowed.lowerBound,
            salt: "sixteen byte salt",
            saltedPassword: saltedPassword
        )
        let message = UserCredential(
            mechanism: UInt32(mechanism.rawValue),
            iterations: UInt32(credential.iterations),
            salt: credential.salt,
            storedKey: credential.storedKey,
            serverKey: credential.serverKey
        )
        return SetUserRequest(name: name, credentials: [message], isNew: true)
    }
}
