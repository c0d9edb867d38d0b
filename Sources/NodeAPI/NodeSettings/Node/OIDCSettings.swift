internal import FoundationEssentials

/// The OpenID Connect provider whose tokens a node accepts.
public struct OIDCSettings: Sendable, Equatable {
    /// Where the provider's JSON Web Key Set (RFC 7517) is read from.
    public enum KeySource: Sendable, Equatable {
        case file(String)

        /// An https URL, or an http URL on loopback.
        case url(String)
    }

    /// The required value of the `iss` claim.
    public var issuer: String

    /// The `aud` claim must contain one of these.
    public var audiences: [String]
    public var keySource: KeySource
    public var refreshNanoseconds: UInt64 = 300_000_000_000

    /// The PEM file with the CAs of an https key source; nil trusts the system's.
    public var authorityFile: String?

    /// The file with a bearer token for a key source that is a URL.
    public var tokenFile: String?
    public var userClaim = "sub"

    /// Nil puts every user in the tenant `default`; otherwise each token must have this claim.
    public var tenantClaim: String?

    /// Nil if tokens name no groups.
    public var groupsClaim: String?

    public init(issuer: String, audiences: [String], keySource: KeySource) {
        self.issuer = issuer
        self.audiences = audiences
        self.keySource = keySource
    }
}

extension OIDCSettings {
    /// Returns nil if no OIDC setting is given.
    init?(_ settings: Settings) throws(CLIError) {
        let required: [Setting] = [.oidcIssuer, .oidcAudience, .oidcJWKS]
        let all =
            required + [
                .oidcRefresh, .oidcCA, .oidcTokenFile, .oidcUserClaim, .oidcTenantClaim,
                .oidcGroupsClaim,
            ]
        let given = all.flatMap(settings.values)
        guard let first = given.first else { return nil }
        guard let issuer = settings[.oidcIssuer], let keys = settings[.oidcJWKS],
            settings[.oidcAudience] != nil
        else {
            let missing = required.filter { settings[$0] == nil }.map(\.flag)
            throw CLIError(
                failure: "\(first.label) requires \(missing.joined(separator: " and "))",
                cause: "a token is checked against its issuer, its audience and the issuer's keys",
                fix: "--oidc-issuer URL --oidc-audience NAME --oidc-jwks URL_OR_FILE"
            )
        }
        self.init(
            issuer: issuer.text,
            audiences: settings.items(.oidcAudience).map(\.text),
            keySource: try Self.keySource(keys, settings)
        )
        if let refresh = settings[.oidcRefresh] {
            refreshNanoseconds = try refresh.nanoseconds(atLeast: "1s", example: "5m")
        }
        authorityFile = try settings[.oidcCA].map(settings.path)
        tokenFile = try settings[.oidcTokenFile].map(settings.path)
        if case .file = keySource, let token = settings[.oidcTokenFile] {
            throw CLIError(
                failure: "\(token.label) requires a URL in \(keys.label)",
                cause: "the token is sent to the server that has the keys",
                fix: "give the URL, or remove the setting"
            )
        }
        userClaim = settings[.oidcUserClaim]?.text ?? userClaim
        tenantClaim = settings[.oidcTenantClaim]?.text
        groupsClaim = settings[.oidcGroupsClaim]?.text
    }

    /// The errors do not quote the URL, which may contain a secret.
    private static func keySource(
        _ value: SettingValue,
        _ settings: Settings
    ) throws(CLIError) -> KeySource {
        guard value.text.contains("://") else { return .file(try settings.path(value)) }
        func invalid(_ cause: String) -> CLIError {
            CLIError(
                failure: "invalid URL for \(value.label)",
                cause: cause,
                fix: "use the https:// URL in the provider's jwks_uri, or the path of a file"
            )
        }
        guard let url = URL(string: value.text), let host = url.host(), !host.isEmpty,
            let scheme = url.scheme?.lowercased(), ["http", "https"].contains(scheme),
            (1...65_535).contains(url.port ?? 443)
        else { throw invalid("expected https://HOST/PATH") }
        guard url.user() == nil, url.password() == nil else {
            throw invalid("a user name or password in the URL is not supported")
        }
        guard scheme == "https" || Address(host: host, port: 80).isLoopback else {
            throw invalid(
                "http:// is allowed only on loopback, because anyone on the network could replace the keys"
            )
        }
        return .url(value.text)
    }
}

extension Setting {
    static let oidcIssuer = Setting(
        "oidc-issuer",
        "url",
        "The issuer (iss) of the OIDC tokens to accept; turns on token authentication."
    )
    static let oidcAudience = Setting(
        "oidc-audience",
        "name,...",
        arity: .list,
        "A token's audience (aud) must include one of these."
    )
    static let oidcJWKS = Setting(
        "oidc-jwks",
        "url-or-file",
        "The issuer's public keys (JWKS): a file, an https URL, or an http URL on loopback."
    )
    static let oidcRefresh = Setting(
        "oidc-jwks-refresh",
        "duration",
        default: "5m",
        "The interval between reloads of --oidc-jwks."
    )
    static let oidcCA = Setting(
        "oidc-ca-file",
        "file",
        "PEM CA certificates for the server of --oidc-jwks. By default the system's."
    )
    static let oidcTokenFile = Setting(
        "oidc-jwks-token-file",
        "file",
        "A bearer token for the server of --oidc-jwks, such as a Kubernetes service account's."
    )
    static let oidcUserClaim = Setting(
        "oidc-user-claim",
        "name",
        default: "sub",
        "The claim that holds the user name."
    )
    static let oidcGroupsClaim = Setting(
        "oidc-groups-claim",
        "name",
        "The claim that lists the user's groups, for ACLs that name Group:NAME."
    )
    static let oidcTenantClaim = Setting(
        "oidc-tenant-claim",
        "name",
        "The claim that holds the tenant name. Without it, all tokens belong to the default tenant."
    )
}
