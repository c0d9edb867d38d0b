internal import MartletModel

/// The rate limits of a Kafka client ID (KIP-13), or of one user's clients with that ID (KIP-55).
public struct ClientQuotas: Sendable, Equatable {
    /// An empty name is Kafka's default entity: it stands for each name that has no entry of its own.
    public struct Entity: Sendable, Hashable, Comparable, CustomStringConvertible {
        /// Nil if all users of the tenant share the limits.
        public let user: ExactName?
        public let client: ExactName

        public init(user: String?, client: String) {
            self.user = user.map(ExactName.init)
            self.client = ExactName(client)
        }

        public static func < (left: Entity, right: Entity) -> Bool {
            guard left.client == right.client else { return left.client < right.client }
            guard let upper = right.user else { return false }
            return left.user.map { $0 < upper } ?? true
        }

        public var description: String {
            let shown = { (name: ExactName) in name.text.isEmpty ? "<default>" : name.text }
            return "client ID \(shown(client))" + (user.map { " of user \(shown($0))" } ?? "")
        }
    }

    public static let kinds: [QuotaKind] = [
        .requestsPerSecond, .writeBytesPerSecond, .readBytesPerSecond,
    ]

    public let entity: Entity
    public var quotas: Quotas

    public init(_ entity: Entity, _ quotas: Quotas) {
        self.entity = entity
        self.quotas = quotas
    }
}

extension TenantRecord {
    public subscript(client entity: ClientQuotas.Entity) -> ClientQuotas? {
        let index = clientQuotas.place(of: entity, by: \.entity)
        return index < clientQuotas.count && clientQuotas[index].entity == entity
            ? clientQuotas[index] : nil
    }

    /// The entry that limits a client in place of its user's quota, or nil if there is none.
    ///
    /// Kafka's order applies: the user's entries, the default user's, and then those without a user. Within
    /// each, the client ID precedes the default client ID, and that precedes the quota of the user alone.
    public func clientQuotas(
        limiting kind: QuotaKind,
        user: String?,
        client: String
    ) -> ClientQuotas? {
        func entry(of user: String?) -> ClientQuotas? {
            [client, ""].compactMap { self[client: ClientQuotas.Entity(user: user, client: $0)] }
                .first { $0.quotas[kind] != nil }
        }
        if let own = entry(of: user ?? "ANONYMOUS") { return own }
        if let user, ownQuotas(ofUser: user)?[kind] != nil { return nil }
        if let ofEachUser = entry(of: UserQuotas.everyUser) { return ofEachUser }
        if let user, quotas(ofUser: user)[kind] != nil { return nil }
        return entry(of: nil)
    }

    /// Resets the `removed` limits and then sets the given ones; after an error the record must be discarded.
    mutating func set(_ changed: ClientQuotas, removing removed: [QuotaKind]) -> TenancyError? {
        let names = [changed.entity.client.text, changed.entity.user?.text ?? ""]
        guard names.allSatisfy({ $0.utf8.count <= Limits.userNameBytesMax }) else {
            return .limitExceeded("bytes of a name", limit: Limits.userNameBytesMax)
        }
        var entry = self[client: changed.entity] ?? ClientQuotas(changed.entity, Quotas())
        for kind in removed { entry.quotas[kind] = nil }
        for kind in changed.quotas.kinds { entry.quotas[kind] = changed.quotas[kind] }
        clientQuotas.put(entry, by: \.entity)
        clientQuotas.removeAll { $0.quotas.isEmpty }
        let limit = Limits.userQuotasOfTenantMax
        return clientQuotas.count <= limit
            ? nil : .limitExceeded("client IDs with quotas", limit: limit)
    }
}
