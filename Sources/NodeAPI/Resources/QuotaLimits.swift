internal import MartletController
public import MartletModel

/// Limits by the names of their quotas; rates are per second, and sizes are in bytes.
public typealias QuotaLimits = [String: UInt64]

extension QuotaLimits {
    public init(_ limits: [QuotaLimit]) {
        self.init(limits.map { ($0.name, $0.value) }) { first, _ in first }
    }

    public var limits: [QuotaLimit] {
        sorted { $0.key < $1.key }.map { QuotaLimit(name: $0.key, value: $0.value) }
    }

    /// The quotas that a tenant or a user can have.
    public static func names(ofUser: Bool) -> [String] {
        QuotaKind.allCases.filter { !ofUser || $0.appliesToUsers }.map(\.name)
    }

    func validate(isOfUser: Bool) throws(ManifestError) {
        let known = Self.names(ofUser: isOfUser)
        for limit in limits {
            guard known.contains(limit.name) else {
                throw ManifestError(
                    "unknown quota '\(limit.name)': expected one of \(known.joined(separator: ", "))"
                )
            }
            guard (1...UInt64(Int64.max)).contains(limit.value) else {
                throw ManifestError("the \(limit.name) quota must be at least 1")
            }
        }
    }
}

extension TenantSummary {
    public var quotasByUser: [String: QuotaLimits] {
        Dictionary(userQuotas.map { ($0.user, QuotaLimits($0.limits)) }) { first, _ in first }
    }
}
