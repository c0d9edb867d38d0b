public import MartletController
internal import MartletKafkaWire
public import MartletModel
public import MartletNodeRuntime

/// An operation that needs a ``TopicHost``.
public protocol TopicOperation: AdminOperation {}

/// What topic operations need to know besides the metadata, from the component that serves partitions.
public protocol TopicHost {
    /// Nil on a node without an object store.
    var tiering: TieringSettings? { get }

    /// A topic whose stored name differs from an unused one only in periods and underscores.
    func collision(with storedName: ByteSlice) -> String?

    /// Reports an error for each record that would end a running mirror or restore, and nil for the others.
    func checkImports(
        endedBy records: [ClusterRecord?],
        completion: @escaping ([AdminError?]) -> Void
    )
}

extension TopicHost {
    /// Why a name cannot be given to a new topic, or nil if it can.
    public func rejection(ofName name: ByteSlice, in tenant: TenantRecord) -> AdminError? {
        guard TopicName.isSound(name.text) else {
            return AdminError(.topicNameMalformed(name.text))
        }
        if let error = InternalTopics.rejection(of: name) { return error }
        // Kafka could not hold both. Two that are created at the same time may pass, which does no harm here.
        return collision(with: ByteSlice(tenant.qualify(name.text))).map(TenantName.localName).map {
            AdminError(topic: name.text, collidesWith: $0)
        }
    }
}

/// A node's topic host that looks for collisions in a copy of the metadata.
struct RehearsalTopicHost: TopicHost {
    let host: any TopicHost
    let image: MetadataImage

    var tiering: TieringSettings? { host.tiering }

    func collision(with storedName: ByteSlice) -> String? {
        let name: String = storedName.text
        guard image.topic(named: name) == nil, let tenant = image.tenancy.owner(of: name) else {
            return nil
        }
        return image.topicName(collidingWith: TenantName.localName(of: name), in: tenant)
    }

    func checkImports(
        endedBy records: [ClusterRecord?],
        completion: @escaping ([AdminError?]) -> Void
    ) {
        host.checkImports(endedBy: records, completion: completion)
    }
}

extension MetadataImage {
    /// The stored name of a topic that differs from the local `name` only in periods and underscores.
    func topicName(collidingWith name: String, in tenant: TenantRecord) -> String? {
        func folded(_ byte: UInt8) -> UInt8 { byte == UInt8(ascii: ".") ? UInt8(ascii: "_") : byte }
        guard name.utf8.contains(where: { folded($0) == UInt8(ascii: "_") }) else { return nil }
        for topic in topics(of: tenant) {
            let other: String = TenantName.localName(of: topic.name)
            if other != name, other.utf8.elementsEqual(name.utf8, by: { folded($0) == folded($1) })
            {
                return topic.name
            }
        }
        return nil
    }
}

extension AdminError {
    init(topic name: String, collidesWith other: String) {
        self.init(
            .invalidTopicException,
            "'\(name)' collides with topic '\(other)': '.' and '_' count as the same"
        )
    }
}

extension OperationContext {
    /// One of the caller's topics; a denial does not say whether it exists.
    public func topic(_ name: ByteSlice, for operation: ACLOperation) throws -> TopicRecord {
        try require(operation, .topic(name))
        // A name with a slash could be another tenant's.
        guard TopicName.isSound(name.text),
            let topic = image.topic(named: try ownTenant().qualify(name.text))
        else {
            throw AdminError(.topicNotFound(name.text))
        }
        return topic
    }

    /// Rejects partitions that would need a voter without a Kafka listener, which clients could not reach.
    ///
    /// Placing them on the other nodes alone would silently lower the default replication factor.
    func requireListeners(forReplicas count: Int) throws {
        let voters = image.stayingVoters
        let names = voters.compactMap(image.node).filter(\.kafkaAddress.isEmpty).map(\.name)
        if names.isEmpty || image.isPlacementEnabled && count <= voters.count - names.count {
            return
        }
        throw AdminError(
            .invalidReplicaAssignment,
            "no Kafka listener on \(names.joined(separator: ", ")): start every node with --kafka"
        )
    }
}
