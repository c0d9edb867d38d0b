public import MartletController
public import MartletGroups
public import MartletModel

/// Asks a node for the connections of a tenant's users, and optionally closes them.
public struct ConnectionQuery: PeerRequest, Sendable, Equatable {
    public typealias Response = ConnectionList
    public static let kind = PeerMessageKind.connections

    var tenant: TenantID

    /// Empty for every user.
    var user: String
    var closes: Bool

    /// The number of the asking client's own connection, which must stay open for the response, or zero.
    public var spared: UInt64 = 0

    /// One of the tenant's keyspaces, whose own users are meant instead of the tenant's.
    public var keyspace: GroupID?

    public init(tenant: TenantID, user: String, closes: Bool) {
        self.tenant = tenant
        self.user = user
        self.closes = closes
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        tenant = TenantID(try reader.integer())
        user = try reader.lengthPrefixed().text
        closes = try reader.byte() != 0
        spared = try reader.varint()
        if !reader.isAtEnd { keyspace = GroupID(try reader.varint()) }
    }

    public func write(to writer: inout ByteWriter) {
        writer.integer(tenant.number)
        writer.lengthPrefixed(ByteSlice(user))
        writer.byte(closes ? 1 : 0)
        writer.varint(spared)
        if let keyspace { writer.varint(keyspace.number) }
    }
}

/// The logins on a node's connections that match a ``ConnectionQuery``.
public struct ConnectionList: PeerPayload, Sendable, Equatable {
    public struct Entry: Sendable, Equatable {
        public let user: String
        public let service: String
        public let host: String
        public let openedAt: Int64
        public var credentials: [CredentialID] = []
    }

    static let entriesMax = 1_000

    /// The number of matches, of which `entries` has the oldest.
    public var total: UInt32 = 0
    public var entries: [Entry] = []

    init() {}

    public init(from reader: inout ByteReader) throws(DecodeError) {
        total = try reader.integer()
        for _ in 0..<(try reader.varint()) {
            var entry = try Entry(
                user: reader.lengthPrefixed().text,
                service: reader.lengthPrefixed().text,
                host: reader.lengthPrefixed().text,
                openedAt: Int64(clamping: reader.varint())
            )
            for _ in 0..<(try reader.byte()) {
                entry.credentials.append(try CredentialID(from: &reader))
            }
            entries.append(entry)
        }
    }

    public func write(to writer: inout ByteWriter) {
        writer.integer(total)
        writer.varint(UInt64(entries.count))
        for entry in entries {
            for text in [entry.user, entry.service, entry.host] {
                writer.lengthPrefixed(ByteSlice(text))
            }
            writer.varint(UInt64(clamping: entry.openedAt))
            writer.byte(UInt8(entry.credentials.count))
            for id in entry.credentials { id.write(to: &writer) }
        }
    }
}

/// Answers ``ConnectionQuery``, and closes the connections of revoked certificates.
///
/// It must be a node's first front, so that no other delivers a turn's data to such a connection.
public final class ConnectionFront: ProtocolFront {
    private let context: FrontContext
    private var reviewed: (metadata: UInt64, tenancy: UInt64) = (0, 0)

    public init(_ context: FrontContext) {
        self.context = context
        guard context.routes.shard == .home else { return }
        context.peers.serve(ConnectionQuery.self) {
            [directory = context.logins.connections] query, reply in
            reply(Self.answer(query, directory))
        }
    }

    public var metadata: MetadataImage { context.shard.metadata ?? MetadataImage() }

    /// Tells, during a turn or before returning, whether this shard has all completed metadata changes.
    public func confirmMetadata(_ completion: @escaping (_ isCurrent: Bool) -> Void) {
        context.shard.controlPlane.requests.readControl { outcome in
            if case .readable = outcome { completion(true) } else { completion(false) }
        }
        context.host.requestTurn()
    }

    public var connectionCount: Int { 0 }

    public func advance(to now: Instant) { context.logins.throttle.advance(to: now) }

    public func deliver(_ effects: ShardEffects) {
        let version = context.shard.metadataVersion
        guard version != reviewed.metadata, let image = context.shard.metadata else { return }
        defer { reviewed = (version, image.tenancy.version) }
        guard image.tenancy.version != reviewed.tenancy else { return }
        for connection in context.logins.connections.all
        where connection.hasRevokedCertificate(in: image) { connection.close() }
    }

    public func flush() {}

    public func beginShutdown() {}

    private static func answer(
        _ query: ConnectionQuery,
        _ directory: ConnectionDirectory
    ) -> ConnectionList {
        var list = ConnectionList()
        for connection in directory.all where connection.number != query.spared {
            for login in connection.logins(in: query) {
                guard let user = login.user,
                    query.user.isEmpty || ExactName(user) == ExactName(query.user)
                else { continue }
                if query.closes { connection.close() }
                list.total += 1
                guard list.entries.count < ConnectionList.entriesMax else { continue }
                let credentials = [login.proof?.credential, connection.certificate?.id].compactMap(
                    \.self
                )
                list.entries.append(
                    .init(
                        user: user,
                        service: connection.service,
                        host: connection.host,
                        openedAt: connection.openedAt,
                        credentials: credentials
                    )
                )
            }
        }
        return list
    }
}
