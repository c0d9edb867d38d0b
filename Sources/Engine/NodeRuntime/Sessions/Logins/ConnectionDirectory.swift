public import MartletController
public import MartletModel
internal import Synchronization

/// One of a keyspace's own etcd users, who is not the cluster user of the same name.
public struct KeyspaceLogin: Sendable, Equatable {
    /// The name up to its first 1,024 bytes; etcd does not limit it.
    public let user: ExactName
    let keyspace: GroupID

    public init(_ name: String, in keyspace: GroupID) {
        user = ExactName(String(decoding: name.utf8.prefix(1_024), as: UTF8.self))
        self.keyspace = keyspace
    }
}

/// A client's connection on any port, which any thread may inspect or close.
public final class TrackedConnection: Sendable, Equatable {
    public struct Certificate: Sendable {
        public let id: CredentialID
        public let commonName: String

        /// In milliseconds since the Unix epoch.
        public let issuedAt: Int64

        public init(id: CredentialID, commonName: String, issuedAt: Int64) {
            self.issuedAt = issuedAt
            self.id = id
            self.commonName = commonName
        }
    }

    /// HTTP and gRPC name a user in each request, so one connection can have several logins.
    private static let loginsMax = 16

    /// Unique on its node until the node restarts.
    public let number: UInt64
    public let service: String
    public let host: String
    public let policy: ConnectionPolicy

    /// In milliseconds since the Unix epoch.
    public let openedAt: Int64

    /// Closes the socket, and drops its unsent output.
    public let close: @Sendable () -> Void
    private let state = Mutex<(logins: [Identity], certificate: Certificate?)>(([], nil))
    private let keyspaceLogins = Mutex<[KeyspaceLogin]>([])
    private let payer = Mutex<TenantID?>(nil)

    fileprivate init(
        _ number: UInt64,
        _ service: String,
        _ host: String,
        _ policy: ConnectionPolicy,
        _ openedAt: Int64,
        _ close: @escaping @Sendable () -> Void
    ) {
        self.number = number
        self.service = service
        self.host = host
        self.policy = policy
        self.openedAt = openedAt
        self.close = close
    }

    /// The latest login of each of the most recent users.
    public var logins: [Identity] { state.withLock { $0.logins } }

    public var certificate: Certificate? {
        get { state.withLock { $0.certificate } }
        set { state.withLock { $0.certificate = newValue } }
    }

    /// The tenant that last proved its use of the connection.
    public var tenant: TenantID? {
        get { payer.withLock { $0 } }
        set { payer.withLock { $0 = newValue } }
    }

    /// Records a successful login.
    public func note(_ identity: Identity) {
        guard !identity.isAnonymous else { return }
        tenant = identity.tenant
        state.withLock { state in
            state.logins.removeAll { $0 == identity }
            state.logins.append(identity)
            if state.logins.count > Self.loginsMax { state.logins.removeFirst() }
        }
    }

    /// Records a call by one of a keyspace's own users.
    public func note(_ login: KeyspaceLogin) {
        keyspaceLogins.withLock { logins in
            guard logins.last != login else { return }
            logins.removeAll { $0 == login }
            logins.append(login)
            if logins.count > Self.loginsMax { logins.removeFirst() }
        }
    }

    /// The recent users of the query's keyspace, or else those of its tenant.
    func logins(in query: ConnectionQuery) -> [Identity] {
        guard let keyspace = query.keyspace else {
            return logins.filter { $0.tenant == query.tenant }
        }
        return keyspaceLogins.withLock { $0 }.filter { $0.keyspace == keyspace }
            .map { Identity(tenant: query.tenant, user: $0.user.text) }
    }

    public func hasRevokedCertificate(in image: MetadataImage) -> Bool {
        guard let certificate else { return false }
        let owner = image.claimant(of: .certificate(certificate.commonName)) ?? .anonymous
        return image.tenancy.revokes(certificate.id, of: owner)
            || image.predatesDeletion(owner, issuedAt: certificate.issuedAt)
    }

    public static func == (left: TrackedConnection, right: TrackedConnection) -> Bool {
        left === right
    }
}

/// The open client connections of a node.
public final class ConnectionDirectory: Sendable {
    private let open = Mutex<[UInt64: TrackedConnection]>([:])
    private let lastNumber = Atomic<UInt64>(0)

    /// A snapshot, oldest first.
    public var all: [TrackedConnection] {
        open.withLock { Array($0.values) }.sorted { $0.number < $1.number }
    }

    public func add(
        service: String,
        host: String,
        policy: ConnectionPolicy = ConnectionPolicy(),
        at time: Int64,
        close: @escaping @Sendable () -> Void
    ) -> TrackedConnection {
        let connection = TrackedConnection(
            lastNumber.add(1, ordering: .relaxed).newValue,
            service,
            host,
            policy,
            time,
            close
        )
        open.withLock { $0[connection.number] = connection }
        return connection
    }

    public func remove(_ connection: TrackedConnection) {
        open.withLock { $0[connection.number] = nil }
    }
}
