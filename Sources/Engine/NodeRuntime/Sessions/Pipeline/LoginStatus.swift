public import MartletController

/// Whether a login held under one version of the tenants and users.
///
/// A front keeps it with the connection, so that a request needs no lookup. Keeping it for too long is safe,
/// because ``RequestPipeline`` evaluates an outdated one again.
public struct LoginStatus: Sendable {
    /// When a caller without a user is rejected.
    public enum Requirement: Sendable {
        case ifClusterRequires

        /// The listener requires a login, whatever the cluster does.
        case always

        /// The caller may be one of a keyspace's own users, which the keyspace authenticates.
        case never
    }

    /// For a caller that a keyspace or a later step authenticates.
    public static var deferred: LoginStatus {
        var status = LoginStatus(of: .anonymous, .never, in: nil)
        status.version = .max
        return status
    }

    /// In milliseconds since the Unix epoch.
    public var expiresAt: Int64
    let requirement: Requirement

    /// Comparable with the `accessVersion` of any shard of the node.
    var version: UInt64 = 0
    private let lacksLogin: Bool

    /// Why the login has ended, apart from expiry.
    public let error: LoginError?

    /// On a shard, use ``RequestPipeline/status(of:_:)``, whose result need not be evaluated again.
    public init(
        of identity: Identity,
        _ requirement: Requirement = .ifClusterRequires,
        in image: MetadataImage?
    ) {
        self.requirement = requirement
        expiresAt = identity.proof?.expiresAt ?? .max
        error = image?.rejection(of: identity)
        let isRequired = requirement == .always || image?.tenancy.requiresAuthentication == true
        lacksLogin = identity.isAnonymous && isRequired && requirement != .never
    }

    /// `now` is read only for a login that expires.
    public func rejection(at now: @autoclosure () -> Int64) -> RequestRejection? {
        if lacksLogin { return .loginRequired }
        if let error { return .loginEnded(error) }
        return expiresAt != .max && now() >= expiresAt ? .loginEnded(.expired) : nil
    }
}
