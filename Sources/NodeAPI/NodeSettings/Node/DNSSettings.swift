internal import MartletController

/// What the node's DNS listeners serve, and which names it resolves for tenants.
public struct DNSSettings: Sendable, Equatable {
    /// ICANN has reserved `internal` for private use.
    static let defaultDomain = "martlet.internal"

    /// Leaves room for the labels of an instance, a service and a tenant in a name of 253 characters.
    private static let domainLengthMax = 61

    /// The zone, in lower case and without the final dot.
    public var domain = Self.defaultDomain

    /// The domains of `--resolve-domains` by tenant; those under nil are for every tenant.
    private var resolvedDomains: [String?: [String]] = [:]

    public init() {}

    init(_ settings: Settings) throws(CLIError) {
        for value in settings.items(.resolveDomains) {
            let parts = value.text.split(separator: "=", omittingEmptySubsequences: false)
            let tenant = parts.count == 2 ? String(parts[0]) : nil
            guard parts.count <= 2, tenant.map(TenantName.isValid) ?? true,
                let name = parts.last.flatMap(Self.domainName)
            else {
                throw value.invalid(
                    "domain",
                    expected: "DOMAIN or TENANT=DOMAIN; a domain includes the names below it",
                    example: "acme=acme.example.com"
                )
            }
            resolvedDomains[tenant, default: []].append(name)
        }
        guard let value = settings[.dnsDomain] else { return }
        guard let name = Self.domainName(value.text[...]), name.count <= Self.domainLengthMax else {
            throw value.invalid(
                "domain",
                expected: "a DNS name of at most \(Self.domainLengthMax) characters",
                example: "services.example.com"
            )
        }
        domain = name
    }

    /// Whether the node may look up a lower-case host name for a tenant, which learns its addresses.
    public func resolves(_ host: String, for tenant: String) -> Bool {
        guard tenant != TenantName.ofDefault else { return true }
        let name = host.hasSuffix(".") ? ".\(host)" : ".\(host)."
        let domains = resolvedDomains[nil, default: []] + resolvedDomains[tenant, default: []]
        return domains.contains { name.hasSuffix(".\($0).") }
    }

    /// The name in lower case and without the final dot; nil if it is invalid.
    private static func domainName(_ text: Substring) -> String? {
        let name = text.hasSuffix(".") ? text.dropLast() : text
        let isValid = name.split(separator: ".", omittingEmptySubsequences: false).allSatisfy {
            !$0.isEmpty && $0.first != "-" && $0.last != "-"
                && $0.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "-") }
        }
        return isValid ? name.lowercased() : nil
    }
}
