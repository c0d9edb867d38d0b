internal import FoundationEssentials
internal import JWTKit
internal import MartletModel
internal import MartletNodeRuntime

/// A token in the compact form of RFC 7515, whose signature has not been checked.
///
/// A repeated name has its last value, as section 4 requires.
struct SignedToken {
    /// Only selects among the issuer's keys; keys and key URLs (`jwk`, `jku`, `x5c`, `x5u`) are ignored.
    struct Header: Decodable {
        let alg: String
        let kid: String?
        let crit: [String]?
    }

    let header: Header

    /// The header, the claims and the signature in base64url.
    private let parts: [[UInt8]]

    init(_ token: String) throws(TokenError) {
        guard token.utf8.count <= OIDCLimits.tokenBytesMax else {
            throw .invalid(reason: "the token is larger than \(OIDCLimits.tokenBytesMax) bytes")
        }
        parts = token.utf8.split(
            separator: UInt8(ascii: "."),
            maxSplits: 3,
            omittingEmptySubsequences: false
        ).map { Array($0) }
        guard parts.count == 3, let json = Self.json(parts[0]),
            let header = try? BoundedDecoder().decode(Header.self, from: json)
        else { throw .invalid(reason: "the token is not a signed JWT") }
        guard KeySet.algorithms.contains(where: { $0.utf8.elementsEqual(header.alg.utf8) }) else {
            throw .invalid(reason: "the token is not signed with RSA, ECDSA or EdDSA")
        }
        // RFC 7515, section 4.1.11.
        guard header.crit == nil else {
            throw .invalid(reason: "the token has unsupported critical headers")
        }
        self.header = header
    }

    /// Checks the signature, and only then parses the claims.
    func claims(signedByOneOf keys: ArraySlice<KeySet.Key>) throws(TokenError) -> TokenClaims {
        let signed: [UInt8] = parts[0] + [UInt8(ascii: ".")] + parts[1]
        guard let signature = Base64.decode(parts[2]), !signature.isEmpty,
            keys.contains(where: { (try? $0.verifier.verify(signature, signs: signed)) == true })
        else { throw .invalid(reason: "the token's signature is invalid") }
        guard let values = Self.json(parts[1]) else {
            throw .invalid(reason: "the token's claims are not valid JSON")
        }
        return TokenClaims(values: values)
    }

    private static func json(_ part: [UInt8]) -> JSONValue? {
        Base64.decode(part).flatMap { try? JSONValue(parsing: $0) }
    }
}
