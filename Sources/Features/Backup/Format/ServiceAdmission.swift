public import MartletModel

/// The part of a service's stored policy that decides who may call it.
public struct ServiceAdmission: Sendable {
    private struct Policy: Decodable {
        let mtls: MutualTLS?
    }

    private struct MutualTLS: Decodable {
        let allowedCallers: [String]?

        private enum CodingKeys: String, CodingKey {
            case allowedCallers = "allowed_callers"
        }
    }

    /// The keys of policies in the services' keyspace: the lower bound and a service's name.
    public static let keys: Range<ByteSlice> = "policies/"..<"policies0"

    private let mtls: MutualTLS?

    /// As in the catalogue, a policy that cannot be decoded admits no callers.
    public init(policy bytes: ByteSlice) {
        let closed = Policy(mtls: MutualTLS(allowedCallers: []))
        mtls = (BackupJSON.decode(Policy.self, from: bytes) ?? closed).mtls
    }

    /// Whether this rejects a caller that `other` admits; a service without a policy admits all.
    public func rejectsCaller(of other: ServiceAdmission?) -> Bool {
        guard let mtls else { return false }
        guard let theirs = other?.mtls else { return true }
        guard let allowed = mtls.allowedCallers else { return false }
        return theirs.allowedCallers.map { !Set($0).isSubset(of: allowed) } ?? true
    }
}
