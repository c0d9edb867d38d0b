import Crypto
import FoundationEssentials

/// An OIDC provider that signs any bytes with a fixed key, and publishes keys in a temporary file.
final class TestIssuer: Sendable {
    static let name = "https://issuer.test"
    static let audience = "martlet"

    let keySetFile = URL.temporaryDirectory.appending(path: "martlet-keys-\(UUID())").path
    private let key: Curve25519.Signing.PrivateKey

    /// Publishes `keySet`, or else the public key that verifies this issuer's tokens.
    init(keySet: ArraySlice<UInt8>? = nil) throws {
        key = try .init(rawRepresentation: [UInt8](repeating: 1, count: 32))
        let point = Self.base64URL(key.publicKey.rawRepresentation)
        let own = #"{"keys":[{"kty":"OKP","crv":"Ed25519","x":"\#(point)"}]}"#
        try (keySet.map { Data($0) } ?? Data(own.utf8)).write(to: URL(filePath: keySetFile))
    }

    deinit { try? FileManager.default.removeItem(atPath: keySetFile) }

    func token(header: some Sequence<UInt8>, claims: some Sequence<UInt8>) throws -> String {
        let content = Self.base64URL(Data(header)) + "." + Self.base64URL(Data(claims))
        return try content + "." + Self.base64URL(key.signature(for: Data(content.utf8)))
    }

    func token(of user: String) throws -> String {
        let claims =
            #"{"iss":"\#(Self.name)","aud":"\#(Self.audience)","sub":"\#(user)","exp":7e9}"#
        return try token(header: #"{"alg":"EdDSA"}"#.utf8, claims: claims.utf8)
    }

    private static func base64URL(_ data: Data) -> String {
        String(data.base64EncodedString().prefix { $0 != "=" })
            .replacing("+", with: "-").replacing("/", with: "_")
    }
}
