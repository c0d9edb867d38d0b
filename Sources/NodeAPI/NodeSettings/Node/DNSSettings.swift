/// What the node's DNS listeners serve.
public struct DNSSettings: Sendable, Equatable {
    /// ICANN has reserved `internal` for private use.
    static let defaultDomain = "martlet.internal"

    /// Leaves room for the labels of an instance, a service and a tenant in a name of 253 characters.
    private static let domainLengthMax = 61

    /// The zone, in lower case and without the final dot.
    public var domain = Self.defaultDomain

    public init() {}

    init(_ settings: Settings) throws(CLIError) {
        guard let value = settings[.dnsDomain] else { return }
        domain = String(value.text.hasSuffix(".") ? value.text.dropLast() : value.text[...])
        let isName = domain.split(separator: ".", omittingEmptySubsequences: false).allSatisfy {
            !$0.isEmpty && $0.first != "-" && $0.last != "-"
                && $0.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "-") }
        }
        guard isName, domain.count <= Self.domainLengthMax else {
            throw value.invalid(
                "domain",
                expected: "a DNS name of at most \(Self.domainLengthMax) characters",
                example: "services.example.com"
            )
        }
        domain = domain.lowercased()
    }
}
