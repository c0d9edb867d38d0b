internal import JWTKit
internal import MartletModel

/// The signature keys of a JSON Web Key Set (RFC 7517), each bound to the algorithms that it may verify.
///
/// JWTKit only checks signatures. It never sees a token's JSON, because its decoder traps on large numbers.
struct KeySet: Sendable {
    struct Key: Sendable {
        let id: String?
        let algorithm: String
        let verifier: any JWTAlgorithm
    }

    /// Only asymmetric algorithms: with HMAC, a public key would be enough to sign.
    static let algorithms = rsaAlgorithms + ["ES256", "ES384", "ES512", "EdDSA"]
    private static let rsaAlgorithms = ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512"]

    private(set) var keys: [Key] = []

    init() {}

    /// Skips keys for encryption and keys that are unsupported or invalid, as section 5 requires.
    init(json: String) async throws(KeySetError) {
        // A flaw in a member that nobody reads must not lock every user out.
        var decoder = BoundedDecoder()
        decoder.options.allowsLoneSurrogates = true
        decoder.options.allowsControlCharacters = true
        guard let document = try? decoder.decode(Document.self, from: json.utf8) else {
            throw KeySetError("it is not a JSON object with a \"keys\" array")
        }
        guard document.keys.count <= OIDCLimits.keysMax else {
            throw KeySetError("it has more than \(OIDCLimits.keysMax) keys")
        }
        for entry in document.keys.compactMap(\.entry) where entry.use ?? "sig" == "sig" {
            for algorithm in entry.algorithms {
                guard let jwk = entry.publicKey(for: algorithm),
                    let verifier = try? await JWTKeyCollection().add(jwk: jwk).getKey()
                else { continue }
                keys.append(Key(id: entry.kid, algorithm: algorithm, verifier: verifier))
            }
        }
    }

    /// The keys that may have signed a token; an ID is optional in both the token and the key.
    func candidates(id: String?, algorithm: String) -> [Key] {
        keys.filter { key in
            guard key.algorithm == algorithm else { return false }
            guard let id, let own = key.id else { return true }
            return own.utf8.elementsEqual(id.utf8)
        }
    }

    private struct Document: Decodable {
        let keys: [LenientEntry]
    }

    private struct LenientEntry: Decodable {
        let entry: Entry?

        init(from decoder: any Decoder) { entry = try? Entry(from: decoder) }
    }

    /// The public members of a key, named as in RFC 7518, section 6.
    private struct Entry: Decodable {
        let kty: String
        let kid: String?
        let use: String?
        let alg: String?
        let crv: String?
        let n: String?
        let e: String?
        let x: String?
        let y: String?

        var algorithms: [String] {
            let suitable: [String] =
                switch (kty, crv ?? "") {
                case ("RSA", _): KeySet.rsaAlgorithms
                case ("EC", "P-256"): ["ES256"]
                case ("EC", "P-384"): ["ES384"]
                case ("EC", "P-521"): ["ES512"]
                case ("OKP", "Ed25519"): ["EdDSA"]
                default: []
                }
            return suitable.filter { alg == nil || alg == $0 }
        }

        func publicKey(for name: String) -> JWK? {
            guard let algorithm = JWK.Algorithm(rawValue: name) else { return nil }
            let id = JWKIdentifier(string: "key")
            switch kty {
            case "RSA": return .rsa(algorithm, identifier: id, modulus: n, exponent: e)
            case "EC": return .ecdsa(algorithm, identifier: id, x: x, y: y, curve: nil)
            default:
                guard x != nil else { return nil }
                return .octetKeyPair(algorithm, identifier: id, x: x, y: nil, curve: .ed25519)
            }
        }
    }
}

/// Why a key set could not be loaded.
struct KeySetError: Error, Equatable {
    let reason: String

    init(_ reason: String) { self.reason = reason }
}
