internal import MartletController
internal import MartletCryptography
internal import MartletModel
internal import MartletOperations

/// What the cluster keeps of a join token, in an internal cluster setting.
///
/// The value is `SECRET_HASH EXPIRY_MS USES CLAIM_HASH…`, where `?` follows a claim whose use is only reserved,
/// and `!` one whose member has been removed.
struct JoinTokenRecord: Sendable, Equatable {
    /// Tokens share the limit on the number of cluster settings.
    static let countMax = 16
    static let usesMax = 32

    /// A token is as good as the CAs' keys while it lasts.
    static let lifetimeMillisecondsMax: Int64 = 7 * 86_400_000

    let id: String
    let expiresMs: Int64
    private let secretHash: String
    private let uses: Int

    /// One for each machine that has used the token, by which it can repeat an interrupted join.
    private var claims: [String] = []

    init(_ token: JoinToken, expiresMs: Int64, uses: Int) {
        (id, secretHash) = (token.id, JoinToken.hash(of: token.secret))
        (self.expiresMs, self.uses) = (expiresMs, uses)
    }

    init?(_ setting: TopicSetting) {
        guard setting.name.hasPrefix(InternalSetting.joinTokenPrefix) else { return nil }
        let fields = setting.value.split(separator: " ").map(String.init)
        guard fields.count >= 3, let expiresMs = Int64(fields[1]), let uses = Int(fields[2]) else {
            return nil
        }
        id = String(setting.name.dropFirst(InternalSetting.joinTokenPrefix.count))
        (secretHash, claims) = (fields[0], Array(fields.dropFirst(3)))
        (self.expiresMs, self.uses) = (expiresMs, uses)
    }

    static func all(in image: MetadataImage) -> [JoinTokenRecord] {
        image.clusterSettings.compactMap(JoinTokenRecord.init)
    }

    var setting: TopicSetting {
        TopicSetting(
            name: InternalSetting.joinTokenPrefix + id,
            value: ([secretHash, "\(expiresMs)", "\(uses)"] + claims).joined(separator: " ")
        )
    }

    var usesLeft: Int { uses - claims.count }

    func matches(_ token: JoinToken) -> Bool {
        id == token.id
            && ByteSlice(secretHash).isSecretlyEqual(
                to: ByteSlice(JoinToken.hash(of: token.secret))
            )
    }

    /// The record with a use held for the machine that knows `claim`; unchanged if it has one.
    func reserved(for claim: String, at now: Int64) throws(APIError) -> JoinTokenRecord {
        guard now < expiresMs else { throw APIError(.forbidden, "the token has expired") }
        let (used, held) = Self.entries(for: claim)
        if claims.contains(used) || claims.contains(held) { return self }
        guard usesLeft > 0 else {
            throw APIError(
                .forbidden,
                "the token is used up: other machines have joined with it, or are joining"
            )
        }
        var record = self
        record.claims.append(held)
        return record
    }

    /// The record after a use by that machine, which can no longer be released.
    func redeemed(by claim: String, at now: Int64) throws(APIError) -> JoinTokenRecord {
        let (used, held) = Self.entries(for: claim)
        var record = try reserved(for: claim, at: now)
        record.claims = record.claims.map { $0 == held ? used : $0 }
        return record
    }

    /// The record in which that machine's earlier use still counts, but cannot be repeated.
    func retiring(_ claim: String) -> JoinTokenRecord {
        let used = Self.entries(for: claim).used
        var record = self
        record.claims = claims.map { $0 == used ? used + "!" : $0 }
        return record
    }

    /// The record without that machine's reservation.
    func released(by claim: String) -> JoinTokenRecord {
        var record = self
        record.claims.removeAll { $0 == Self.entries(for: claim).held }
        return record
    }

    private static func entries(for claim: String) -> (used: String, held: String) {
        let hash = String(JoinToken.hash(of: claim).prefix(32))
        return (hash, hash + "?")
    }
}

/// Returns the records of all join tokens, including expired ones.
struct ListJoinTokens: AdminOperation {
    var action: String { "ListJoinTokens" }

    func plan(in context: OperationContext) throws -> Plan<[JoinTokenRecord]> {
        try context.requireClusterAdmin()
        // Anyone is an admin of an open cluster, but must not get the CAs' keys.
        guard context.image.tenancy.requiresAuthentication else {
            throw OperationError(
                .failedPrecondition,
                "join tokens need a cluster that requires logins: martlet cluster secure --admin NAME"
            )
        }
        return Plan(JoinTokenRecord.all(in: context.image))
    }
}

/// Stores and removes the records of join tokens.
struct ChangeJoinTokens: AdminOperation {
    let action: String
    var stored: [JoinTokenRecord] = []
    var removed: [JoinTokenRecord] = []

    func plan(in context: OperationContext) throws -> Plan<Void> {
        try context.requireClusterAdmin()
        let change = ClusterConfigChange(
            settings: stored.map(\.setting),
            removed: removed.map(\.setting.name)
        )
        let ids = (stored.isEmpty ? removed : stored).map(\.id).joined(separator: ",")
        return Plan(.clusterConfigured(change), "join token \(ids)") { _, _ in }
    }
}
