internal import MartletCryptography
internal import MartletKafkaWire
internal import MartletModel
internal import NIOCore
internal import Synchronization

extension BrokerConnection {
    /// Re-authenticates once most of the session's lifetime has passed (KIP-368).
    ///
    /// Concurrent requests wait in the session meanwhile. A failure closes the connection.
    public func renewLoginIfDue() async throws(KafkaClientError) {
        let due: (renewal: NIODeadline, token: ClientAccess.BearerToken?)? = shared.login.withLock {
            guard let login = $0, login.renewal <= .now() else { return nil }
            $0 = nil
            // Under the lock, so that no request that finds the login taken overtakes this.
            setLoggingIn(true)
            return login
        }
        guard let due else { return }
        do throws(KafkaClientError) {
            if let token = due.token { settings.discardToken?(token) }
            try await logIn(with: settings.currentAccess?() ?? access)
            setLoggingIn(false)
        } catch {
            await close()
            guard error.isRetriable else { throw error }
            throw .unreachable("the connection ended during re-authentication")
        }
    }

    /// Logs in with the password or token in `access`, if it has one.
    func logIn(with access: ClientAccess) async throws(KafkaClientError) {
        let start = NIODeadline.now()
        let milliseconds: Int64
        if let user = access.user {
            milliseconds =
                switch user.mechanism ?? settings.passwordMechanism {
                case .scramSHA256: try await authenticate(as: user, by: .sha256)
                case .scramSHA512: try await authenticate(as: user, by: .sha512)
                case .plain: try await authenticatePlainly(as: user)
                }
        } else if let token = access.token {
            do throws(KafkaClientError) {
                milliseconds = try await authenticate(with: token)
            } catch {
                if error.code == .saslAuthenticationFailed { settings.discardToken?(token) }
                throw error
            }
        } else {
            return
        }
        guard milliseconds > 0 else { return }
        let renewal = start + .milliseconds(min(milliseconds, Int64(Int32.max)) * 85 / 100)
        shared.login.withLock { $0 = (renewal, access.token) }
    }

    /// Logs in with PLAIN (RFC 4616), and returns the session's lifetime in milliseconds.
    private func authenticatePlainly(
        as user: ClientAccess.User
    ) async throws(KafkaClientError) -> Int64 {
        try await select("PLAIN")
        let message = ByteSlice("\0\(user.name)\0\(user.password)")
        return try await exchange(message, as: "\(user)").sessionLifetimeMs
    }

    /// Logs in with SCRAM, which reveals the password to neither an eavesdropper nor the server.
    private func authenticate(
        as user: ClientAccess.User,
        by mechanism: SCRAMMechanism
    ) async throws(KafkaClientError) -> Int64 {
        try await select(mechanism.name)
        let client = SCRAMClient(
            mechanism: mechanism,
            user: user.name,
            password: ByteSlice(user.password),
            nonce: Self.nonce()
        )
        let challenge = try await exchange(client.firstMessage, as: "\(user)").authBytes
        let proof: (message: ByteSlice, expected: ByteSlice)
        do throws(SASLError) {
            proof = try client.answer(to: challenge)
        } catch {
            throw .invalidResponse(error.sentence)
        }
        let signature = try await exchange(proof.message, as: "\(user)")
        guard signature.authBytes == proof.expected else {
            throw .invalidResponse("the broker's SCRAM signature is invalid")
        }
        return signature.sessionLifetimeMs
    }

    /// Logs in with OAUTHBEARER (RFC 7628).
    private func authenticate(
        with token: ClientAccess.BearerToken
    ) async throws(KafkaClientError) -> Int64 {
        try await select("OAUTHBEARER")
        let message = ByteSlice("n,,\u{1}auth=Bearer \(token.text)\u{1}\u{1}")
        let answer = try await exchange(message, as: "\(token)")
        guard !answer.authBytes.isEmpty else { return answer.sessionLifetimeMs }
        // A challenge is a rejection, which the broker reports once the client has acknowledged it.
        _ = try await exchange(ByteSlice("\u{1}"), as: "\(token)")
        throw .refused(.saslAuthenticationFailed, "the broker rejected the token")
    }

    private func select(_ mechanism: String) async throws(KafkaClientError) {
        let handshake: SASLHandshakeResponse = try await call(
            SASLHandshakeRequest(mechanism: mechanism)
        )
        try handshake.errorCode.check(
            about: "the broker supports \(handshake.mechanisms.joined(separator: ", ")), but not "
                + mechanism
        )
    }

    private func exchange(
        _ message: ByteSlice,
        as subject: String
    ) async throws(KafkaClientError) -> SASLAuthenticateResponse {
        let answer: SASLAuthenticateResponse = try await call(
            SASLAuthenticateRequest(authBytes: message)
        )
        try answer.errorCode.check(answer.errorMessage, about: subject)
        return answer
    }

    private static func nonce() -> String {
        var generator = SystemRandomNumberGenerator()
        let bytes = (0..<24).map { _ in UInt8.random(in: 0...255, using: &generator) }
        return Base64.encode(ByteSlice(bytes)).text
    }
}
