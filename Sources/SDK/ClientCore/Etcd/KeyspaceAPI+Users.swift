public import MartletCryptography
internal import MartletEtcdWire
public import MartletModel

// The Users service. A cluster admin names another tenant's user as `acme/alice`.
extension KeyspaceAPI {
    /// Lists the users that the caller administers, by name.
    public func users() async throws(ClientError) -> [UserSummary] {
        let response = try await call(ListUsersRequest())
        return response.users
    }

    /// Creates a user or changes its password; only the derived SCRAM credentials are sent.
    public func setUser(
        _ name: String,
        password: ByteSlice,
        iterations: Int = SCRAMCredential.iterationsByDefault,
        isNew: Bool
    ) async throws(ClientError) {
        let request = SetUserRequest(
            name: name,
            password: password,
            iterations: iterations,
            isNew: isNew
        )
        try await call(request)
    }

    public func deleteUser(_ name: String) async throws(ClientError) {
        try await call(DeleteUserRequest(name: name))
    }
}

extension SetUserRequest {
    /// Derives a credential for each mechanism, which takes some milliseconds.
    public init(
        name: String,
        password: ByteSlice,
        iterations: Int = SCRAMCredential.iterationsByDefault,
        isNew: Bool
    ) {
        let credentials = SCRAMMechanism.allCases.map { mechanism in
            let salt = (0..<SCRAMCredential.saltBytes).map { _ in UInt8.random(in: 0...255) }
            let credential = SCRAMCredential(
                mechanism: mechanism,
                iterations: iterations,
                salt: ByteSlice(salt),
                password: password
            )
            return UserCredential(
                mechanism: UInt32(mechanism.rawValue),
                iterations: UInt32(iterations),
                salt: credential.salt,
                storedKey: credential.storedKey,
                serverKey: credential.serverKey
            )
        }
        self.init(name: name, credentials: credentials, isNew: isNew)
    }
}
