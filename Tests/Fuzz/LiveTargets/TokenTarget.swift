import FoundationEssentials
import MartletNode
import MartletNodeRuntime
import MartletNodeSettings

/// Verifies a validly signed token.
///
/// The input is `HEADER|CLAIMS` or `HEADER|CLAIMS|JWKS`.
struct TokenTarget: LiveTarget {
    let name = "live-token"

    func run(_ input: [UInt8]) async throws -> Bool {
        let parts = input.split(separator: UInt8(ascii: "|"), maxSplits: 2)
        guard parts.count >= 2 else { return false }
        let issuer = try TestIssuer(keySet: parts.dropFirst(2).first)
        defer { withExtendedLifetime(issuer) {} }
        let settings = OIDCSettings(
            issuer: TestIssuer.name,
            audiences: [TestIssuer.audience],
            keySource: .file(issuer.keySetFile)
        )
        // A shared verifier would delay each token with an unknown key until its next reload.
        let log = Log(node: name, level: .error)
        guard let verifier = try? await OIDCVerifier.start(settings, authorities: nil, log: log)
        else { return false }
        let token = try issuer.token(header: parts[0], claims: parts[1])
        let start = Int64(Date().timeIntervalSince1970) * 1_000
        let result = await withCheckedContinuation { continuation in
            verifier.verify(token) { continuation.resume(returning: $0) }
        }
        guard case .success(let verified) = result else { return false }
        guard verified.expiresAt >= start else {
            throw LiveFault(description: "an expired token was accepted")
        }
        return true
    }

    func stop() {}
}
