/// `--auth-token` and `--auth-token-ttl`.
///
/// Martlet's tokens are always signed and valid on every node, so `jwt` changes only how they expire.
public struct TokenSettings: Sendable {
    /// Nil for the default.
    public var lifetimeNanoseconds: UInt64?
    public var isRenewedByUse = true
    var warnings: [SettingWarning] = []

    /// A hundred years.
    private static let secondsMax = 3_153_600_000

    init() {}

    init(_ settings: Settings) throws(CLIError) {
        let seconds = try settings.nonEmpty(EtcdSettings.tokenSeconds)?
            .count(of: .seconds, in: 0...Self.secondsMax, example: "5m")
        if let seconds, seconds > 0 { lifetimeNanoseconds = UInt64(seconds) * 1_000_000_000 }
        guard let value = settings.nonEmpty(EtcdSettings.token), value.text != "simple" else {
            return
        }
        let invalid = value.invalid(
            "token type",
            expected: "simple, or jwt with the options ttl, sign-method, pub-key and priv-key",
            example: "jwt,ttl=10m"
        )
        guard value.items.first?.text == "jwt" else { throw invalid }
        (lifetimeNanoseconds, isRenewedByUse) = (nil, false)
        for option in value.items.dropFirst() {
            let pair = option.text.split(separator: "=", maxSplits: 1)
            guard pair.count == 2, ["ttl", "sign-method", "pub-key", "priv-key"].contains(pair[0])
            else { throw invalid }
            guard pair[0] == "ttl" else { continue }
            let ttl = try option.with(text: pair[1]).nanoseconds(
                atLeast: "1s",
                example: "jwt,ttl=10m"
            )
            lifetimeNanoseconds = min(ttl, UInt64(Self.secondsMax) * 1_000_000_000)
        }
        let options = value.items.map { $0.text.prefix { $0 != "=" } }
        guard !options.contains("pub-key") || options.contains("priv-key") else {
            throw CLIError(
                failure: "unsupported etcd setting \(value.label) with pub-key but no priv-key",
                cause: "it accepts only tokens that another service has signed in etcd's format",
                fix: "verify that service's tokens with --oidc-issuer and --oidc-jwks"
            )
        }
        let message =
            "tokens expire like etcd's JWTs, but are not JWTs and use the cluster's own key; "
            + "for tokens that another service signs, use --oidc-issuer"
        warnings = [SettingWarning(setting: value.label, message: message)]
    }
}
