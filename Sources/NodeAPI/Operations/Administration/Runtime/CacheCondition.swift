public import MartletController
internal import MartletGroups
public import MartletModel
public import MartletNodeRuntime

/// What the cache must confirm before a keyspace loses its name, under which write-back keys are flushed.
enum CacheCondition {
    /// All members have flushed the tenant's writes, and delay no more of them.
    case flushed(TenantID)

    /// The keyspace, named without its tenant, backs no prefix besides the ignored ones.
    case unused(keyspace: String, of: TenantID, ignoring: [String])

    /// Calls `completion` once, with nil if the condition holds; only admins are told a prefix's name.
    func check(
        on node: FrontContext,
        isAdmin: Bool,
        completion: @escaping (OperationError?) -> Void
    ) {
        let (own, plane) = (node.shard.node, node.shard.controlPlane)
        var (nodes, ignored): ([NodeID], [String]) = ([own], [])
        let query: CacheQuery
        switch self {
        case .unused(let keyspace, let tenant, let prefixes):
            (query, ignored) = (CacheQuery(tenant, keyspace: keyspace), prefixes)
        case .flushed(let tenant):
            query = CacheQuery(tenant, keyspace: nil)
            guard plane.cluster.commonLevel >= .safeDefaults else { break }
            nodes += plane.cluster.image.cache.members.filter {
                $0 != own && !plane.monitor.isSilent($0)
            }
        }
        node.peers.call(query, atEach: nodes, attempts: 2) { [nodes, ignored] responses in
            let lists: [[String]] = responses.compactMap { $0?.prefixes }
            let found = lists.joined().first { name in
                !ignored.contains { $0.utf8.elementsEqual(name.utf8) }
            }
            // A member that has failed meanwhile has lost its buffers anyway.
            let isComplete = zip(nodes, responses).allSatisfy {
                $1?.prefixes != nil || $0 != own && plane.monitor.isSilent($0)
            }
            guard let found else { return completion(isComplete ? nil : unanswered) }
            completion(failure(isAdmin ? "the cache prefix '\(found)'" : "a cache prefix"))
        }
    }

    private func failure(_ prefix: String) -> OperationError {
        let removal = "'martlet cache prefix remove PREFIX'"
        let message: String =
            switch self {
            case .unused(let keyspace, _, _):
                "keyspace \(keyspace) backs \(prefix); first remove that, as with \(removal)"
            case .flushed:
                "\(prefix) has write-back keys that are not flushed yet; try again, repair its "
                    + "keyspace if 'martlet doctor' names it, or give the keys up with \(removal)"
            }
        return OperationError(.failedPrecondition, message)
    }

    private var unanswered: OperationError {
        let message: String =
            switch self {
            case .unused:
                "cannot tell whether the keyspace backs a cache prefix; try again, or repair or "
                    + "drop \(SystemKeyspaceName.cache.rawValue)"
            case .flushed: "a node has not confirmed the flush of its write-back keys; try again"
            }
        return OperationError(.unavailable, message)
    }
}

/// Asks a node's cache for the prefixes that depend on a tenant's keyspaces.
public struct CacheQuery: PeerRequest, Equatable, Sendable {
    public static let kind = PeerMessageKind.cacheQuery

    public struct Response: PeerPayload, Equatable, Sendable {
        /// Nil if the node could not read the tenant's rules.
        let prefixes: [String]?

        public init(_ prefixes: [String]?) { self.prefixes = prefixes }

        public init(from reader: inout ByteReader) throws(DecodeError) {
            var prefixes: [String]? = try reader.byte() == 0 ? nil : []
            while prefixes != nil, !reader.isAtEnd {
                prefixes?.append(try reader.lengthPrefixed().text)
            }
            self.prefixes = prefixes
        }

        public func write(to writer: inout ByteWriter) {
            writer.byte(prefixes == nil ? 0 : 1)
            for prefix in prefixes ?? [] { writer.lengthPrefixed(ByteSlice(prefix)) }
        }
    }

    public let tenant: TenantID

    /// The keyspace whose prefixes are wanted; nil asks for a flush, and for a prefix that it has not emptied.
    public let keyspace: String?

    public init(_ tenant: TenantID, keyspace: String?) {
        self.tenant = tenant
        self.keyspace = keyspace
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        tenant = TenantID(try reader.integer())
        keyspace = reader.isAtEnd ? nil : try reader.lengthPrefixed().text
    }

    public func write(to writer: inout ByteWriter) {
        writer.integer(tenant.number)
        if let keyspace { writer.lengthPrefixed(ByteSlice(keyspace)) }
    }
}

extension Plan {
    /// The same plan, which waits for the condition if the tenant has ever set a prefix.
    func requiring(
        _ condition: CacheCondition,
        of tenant: TenantRecord,
        in image: MetadataImage
    ) -> Plan {
        guard image.keyspace(named: tenant.qualify(SystemKeyspaceName.cache.rawValue)) != nil else {
            return self
        }
        var plan = self
        plan.cacheCondition = condition
        return plan
    }
}
