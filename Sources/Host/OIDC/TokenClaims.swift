internal import FoundationEssentials
internal import JWTKit
internal import MartletNodeSettings
internal import MartletSessions

/// The header of a token, which is read before its signature has been checked.
///
/// It only selects among the issuer's keys. Keys and key URLs in it (`jwk`, `jku`, `x5c`, `x5u`) are ignored.
struct TokenHeader: Decodable {
    let alg: String
    let kid: String?
    private let crit: [String]?

    init(of token: String) throws(TokenError) {
        guard token.utf8.count <= Limits.tokenBytesMax else {
            throw .invalid(reason: "the token is larger than \(Limits.tokenBytesMax) bytes")
        }
        let parts = token.utf8.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
        guard parts.count == 3, let json = Self.decode(base64URL: Array(parts[0])),
            let header = try? JSONDecoder().decode(Self.self, from: json)
        else { throw .invalid(reason: "the token is not a signed JWT") }
        guard KeySet.algorithms.contains(header.alg) else {
            throw .invalid(reason: "the token is not signed with RSA, ECDSA or EdDSA")
        }
        // RFC 7515, section 4.1.11.
        guard header.crit == nil else {
            throw .invalid(reason: "the token has unsupported critical headers")
        }
        self = header
    }

    private static func decode(base64URL bytes: [UInt8]) -> Data? {
        let standard = bytes.replacing("-".utf8, with: "+".utf8).replacing("_".utf8, with: "/".utf8)
        let padding = repeatElement(UInt8(ascii: "="), count: (4 - bytes.count % 4) % 4)
        return Data(base64Encoded: Data(standard + padding))
    }
}

/// The claims of a token whose signature is valid (RFC 7519).
struct TokenClaims: JWTPayload {
    private let values: [String: JWTHeaderField]

    init(from decoder: any Decoder) throws { values = try .init(from: decoder) }

    func encode(to encoder: any Encoder) throws { try values.encode(to: encoder) }

    /// The checks need the node's settings, so they are in `accept(under:at:)`.
    func verify(using algorithm: some JWTAlgorithm) {}

    /// Checks the issuer, audience and lifetime; `now` is in seconds since the Unix epoch.
    func accept(under settings: OIDCSettings, at now: Double) throws(TokenError) -> VerifiedToken {
        guard values["iss"] == .string(settings.issuer) else {
            throw .invalid(reason: "the token has another issuer (iss)")
        }
        let audiences =
            if case .array(let list) = values["aud"] { list } else { [values["aud"] ?? .null] }
        guard settings.audiences.contains(where: { audiences.contains(.string($0)) }) else {
            throw .invalid(reason: "the token has another audience (aud)")
        }
        guard let expiry = try time("exp") else {
            throw .invalid(reason: "the token has no expiry (exp)")
        }
        guard now < expiry else { throw .invalid(reason: "the token has expired") }
        if let start = try time("nbf"), start > now + Limits.clockSkewSeconds {
            throw .invalid(reason: "the token is not valid yet (nbf)")
        }
        return VerifiedToken(
            tenant: try settings.tenantClaim.map(name),
            user: try name(in: settings.userClaim),
            expiresAt: Int64(min(expiry, Limits.expirySecondsMax) * 1_000)
        )
    }

    private func time(_ claim: String) throws(TokenError) -> Double? {
        switch values[claim] {
        case nil: return nil
        case .int(let seconds): return Double(seconds)
        case .decimal(let seconds): return seconds
        default: throw .invalid(reason: "the token's \(claim) is not a number")
        }
    }

    private func name(in claim: String) throws(TokenError) -> String {
        guard case .string(let name) = values[claim],
            (1...Limits.nameBytesMax).contains(name.utf8.count)
        else {
            throw .invalid(
                reason: "the token's \(claim) must be a string of 1 to \(Limits.nameBytesMax) bytes"
            )
        }
        // Some providers let users claim any address (OpenID Connect Core, section 5.1).
        if claim == "email", let flag = values["email_verified"],
            flag != .bool(true), flag != .string("true")
        {
            throw .invalid(reason: "the token's email address is not verified")
        }
        return name
    }
}
