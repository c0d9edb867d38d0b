internal import MartletBytes
internal import MartletCredentials
internal import MartletKafkaWire
internal import MartletSASLWire

extension BrokerConnection {
    /// Logs in with SCRAM, which reveals the password to neither an eavesdropper nor the server.
    func authenticate(as user: ClientAccess.User) async throws(KafkaClientError) {
        let mechanism = SCRAMMechanism.sha256
        try await select(mechanism.name)
        let client = SCRAMClient(
            mechanism: mechanism,
            user: user.name,
            password: ByteSlice(user.password),
            nonce: Self.nonce()
        )
        let challenge = try await exchange(client.firstMessage, as: "\(user)")
        let proof: (message: ByteSlice, expected: ByteSlice)
        do throws(SASLError) {
            proof = try client.answer(to: challenge)
        } catch {
            throw .invalidResponse(error.sentence)
        }
        guard try await exchange(proof.message, as: "\(user)") == proof.expected else {
            throw .invalidResponse("the broker's SCRAM signature is invalid")
        }
    }

    /// Logs in with OAUTHBEARER (RFC 7628).
    func authenticate(with token: ClientAccess.BearerToken) async throws(KafkaClientError) {
        try await select("OAUTHBEARER")
        let message = ByteSlice("n,,\u{1}auth=Bearer \(token.text)\u{1}\u{1}")
        guard try await !exchange(message, as: "\(token)").isEmpty else { return }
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
    ) async throws(KafkaClientError) -> ByteSlice {
        let answer: SASLAuthenticateResponse = try await call(
            SASLAuthenticateRequest(authBytes: message)
        )
        try answer.errorCode.check(answer.errorMessage, about: subject)
        return answer.authBytes
    }

    private static func nonce() -> String {
        var generator = SystemRandomNumberGenerator()
        let bytes = (0..<24).map { _ in UInt8.random(in: 0...255, using: &generator) }
        return Base64.encode(ByteSlice(bytes)).text
    }
}
