internal import MartletModel
internal import MartletNodeRuntime
internal import MartletNodeSettings

/// The claims of a token whose signature is valid (RFC 7519).
struct TokenClaims {
    /// Names and strings are compared as bytes, as section 7.3 requires.
    let values: JSONValue

    /// Checks the issuer, audience and lifetime; `now` is in seconds since the Unix epoch.
    func accept(under settings: OIDCSettings, at now: Double) throws(TokenError) -> VerifiedToken {
        guard values["iss"] == .string(settings.issuer) else {
            throw .invalid(reason: "the token has another issuer (iss)")
        }
        let audiences = values["aud"].map { $0.elements ?? [$0] } ?? []
        guard settings.audiences.contains(where: { audiences.contains(.string($0)) }) else {
            throw .invalid(reason: "the token has another audience (aud)")
        }
        guard let expiry = try time("exp") else {
            throw .invalid(reason: "the token has no expiry (exp)")
        }
        guard now < expiry else { throw .invalid(reason: "the token has expired") }
        if let start = try time("nbf"), start > now + OIDCLimits.clockSkewSeconds {
            throw .invalid(reason: "the token is not valid yet (nbf)")
        }
        var token = VerifiedToken(
            tenant: try settings.tenantClaim.map(name),
            user: try name(in: settings.userClaim),
            expiresAt: Int64(min(expiry, OIDCLimits.expirySecondsMax) * 1_000)
        )
        let issue = (try? time("iat")) ?? 0
        token.issuedAt = Int64(min(max(issue, 0), OIDCLimits.expirySecondsMax) * 1_000)
        token.groups = try settings.groupsClaim.map(groups) ?? []
        return token
    }

    /// A list that cannot be read in full is an error, because a deny rule may name a missing group.
    private func groups(in claim: String) throws(TokenError) -> [String] {
        // OpenID Connect Core, section 5.6.2.
        guard values["_claim_names"]?[claim] == nil else {
            throw .invalid(
                reason: "the token's \(claim) is a distributed claim, which is not supported"
            )
        }
        guard let value = values[claim], value != .null else { return [] }
        return try (value.elements ?? [value]).map { (element) throws(TokenError) in
            guard case .string(let name) = element else {
                throw .invalid(reason: "the token's \(claim) must be a string or a list of strings")
            }
            return name
        }
    }

    private func time(_ claim: String) throws(TokenError) -> Double? {
        guard let value = values[claim] else { return nil }
        guard let seconds = value.double, seconds.isFinite else {
            throw .invalid(reason: "the token's \(claim) is not a number")
        }
        return seconds
    }

    private func name(in claim: String) throws(TokenError) -> String {
        guard case .string(let name) = values[claim],
            (1...OIDCLimits.nameBytesMax).contains(name.utf8.count)
        else {
            throw .invalid(
                reason:
                    "the token's \(claim) must be a string of 1 to \(OIDCLimits.nameBytesMax) bytes"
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
