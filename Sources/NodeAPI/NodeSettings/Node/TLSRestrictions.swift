/// The protocol versions and cipher suites of client listeners.
///
/// Peers always use TLS 1.3.
public struct TLSRestrictions: Sendable, Equatable {
    public enum Version: String, Sendable, CaseIterable {
        case tls12 = "TLS1.2"
        case tls13 = "TLS1.3"
    }

    public var minimum = Version.tls12
    public var maximum = Version.tls13

    /// The IANA numbers of the allowed TLS 1.2 suites; nil for the TLS library's defaults.
    public var cipherSuites: [UInt16]?

    init() {}

    init(_ settings: Settings) throws(CLIError) {
        if let value = settings[.tlsMinVersion] { minimum = try value.word() }
        if let value = settings[.tlsMaxVersion] { maximum = try value.word() }
        guard minimum == .tls12 || maximum == .tls13 else {
            throw CLIError(
                failure: "--tls-min-version is higher than --tls-max-version",
                cause: "no TLS version would be allowed",
                fix: "remove --tls-max-version"
            )
        }
        let names = settings.items(.cipherSuites)
        guard let first = names.first else { return }
        var suites: [UInt16] = []
        for name in names where !Self.withoutEffect.contains(name.text) {
            guard let suite = Self.suites[name.text] else { throw Self.invalid(name) }
            if !suites.contains(suite) { suites.append(suite) }
        }
        if !suites.isEmpty {
            cipherSuites = suites
        } else if maximum == .tls13, names.contains(where: { Self.tls13Suites.contains($0.text) }) {
            minimum = .tls13
        } else {
            throw Self.invalid(first)
        }
    }

    private static func invalid(_ name: SettingValue) -> CLIError {
        name.invalid(
            "cipher suite",
            expected: "the IANA name of a supported TLS 1.2 suite",
            example: "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"
        )
    }

    private static let suites: [String: UInt16] = [
        "TLS_RSA_WITH_AES_128_CBC_SHA": 0x2f,
        "TLS_RSA_WITH_AES_256_CBC_SHA": 0x35,
        "TLS_RSA_WITH_AES_128_GCM_SHA256": 0x9c,
        "TLS_RSA_WITH_AES_256_GCM_SHA384": 0x9d,
        "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA": 0xc009,
        "TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA": 0xc00a,
        "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA": 0xc013,
        "TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA": 0xc014,
        "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256": 0xc02b,
        "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384": 0xc02c,
        "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256": 0xc02f,
        "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384": 0xc030,
        "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305": 0xcca8,
        "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256": 0xcca8,
        "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305": 0xcca9,
        "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256": 0xcca9,
    ]

    /// TLS 1.3 suites are not configurable, in Go or here.
    private static let tls13Suites: Set<String> = [
        "TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256",
    ]

    /// Names that etcd accepts.
    ///
    /// The obsolete suites among them are never offered, which is only stricter.
    private static let withoutEffect = tls13Suites.union([
        "TLS_RSA_WITH_3DES_EDE_CBC_SHA", "TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA",
        "TLS_RSA_WITH_RC4_128_SHA", "TLS_ECDHE_RSA_WITH_RC4_128_SHA",
        "TLS_ECDHE_ECDSA_WITH_RC4_128_SHA", "TLS_RSA_WITH_AES_128_CBC_SHA256",
        "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256", "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256",
    ])
}
