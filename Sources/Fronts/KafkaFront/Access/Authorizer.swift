internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime

/// Checks one request's accesses, finds its topics within the caller's tenant, and writes the audit log.
///
/// Handlers reach topics only through this type, so that none can return another tenant's.
struct Authorizer {
    /// The result of looking for a topic; a denial does not say whether the topic exists.
    enum Lookup {
        case found(TopicIndex.Entry)
        case missing
        case denied

        var entry: TopicIndex.Entry? { if case .found(let entry) = self { entry } else { nil } }

        var isDenied: Bool { if case .denied = self { true } else { false } }

        /// Replaces the errors of a denied topic's partitions, which were served as if it were missing.
        func applyDenial<Partition>(
            to partitions: [Partition],
            _ errorCode: WritableKeyPath<Partition, KafkaErrorCode>
        ) -> [Partition] {
            guard isDenied else { return partitions }
            var denied = partitions
            for index in denied.indices {
                denied[index][keyPath: errorCode] = .topicAuthorizationFailed
            }
            return denied
        }

        /// The error for one of the topic's partitions, or nil if it exists.
        func error(ofPartition index: Int32, byID: Bool = false) -> KafkaErrorCode? {
            switch self {
            case .found(let entry): entry.group(of: index) == nil ? .unknownTopicOrPartition : nil
            case .missing: byID ? .unknownTopicID : .unknownTopicOrPartition
            case .denied: .topicAuthorizationFailed
            }
        }
    }

    unowned let context: HandlerContext
    let call: Call

    private var scope: CallerScope { call.scope }
    private var index: TopicIndex { context.metadata.topics }

    /// Whether the operation is allowed, for filtering a list; nothing is recorded.
    func allows(_ operation: ACLOperation, _ resource: ACLResource) -> Bool {
        scope.permissions.permits(operation, resource)
    }

    /// Whether the operation is allowed; a denial is recorded.
    func authorize(_ operation: ACLOperation, _ resource: ACLResource) -> Bool {
        if allows(operation, resource) { return true }
        record(.denied, "\(operation) on \(resource.type) \(resource.name)")
        return false
    }

    /// Authorizes an operation that affects the nodes, which no ACL of another tenant can grant.
    func authorizeOnNodes(_ operation: ACLOperation) -> Bool {
        guard !scope.tenant.isDefault else { return authorize(operation, .cluster) }
        record(.denied, "\(operation) on the cluster's nodes")
        return false
    }

    func record(_ outcome: AuditEvent.Outcome, _ resource: String) {
        context.pipeline.record(
            outcome,
            call.api.auditName,
            on: String(resource.unicodeScalars.prefix(Limits.auditResourceLengthMax)),
            by: scope.identity,
            from: scope.host,
            api: .kafka
        )
    }

    /// One of the caller's topics, without authorization.
    func topic(named name: ByteSlice) -> TopicIndex.Entry? {
        own(index[scope.topicPrefix.isEmpty ? name : scope.storedName(ofTopic: name)])
    }

    func topic(withID id: KafkaUUID) -> TopicIndex.Entry? { own(index[id.topicID]) }

    /// How offsets and transactions refer to one of the caller's topics, which need not exist.
    func coordinatorKey(ofTopic name: ByteSlice) -> ByteSlice {
        index.coordinatorKey(for: scope.storedName(ofTopic: name))
    }

    /// The reverse of ``coordinatorKey(ofTopic:)``; nil for a topic in the trash.
    func topicName(ofCoordinatorKey key: ByteSlice) -> ByteSlice? {
        index.storedName(for: key).map(scope.localName(ofTopic:))
    }

    func topic(_ name: ByteSlice, for operation: ACLOperation) -> Lookup {
        guard authorize(operation, .topic(name)) else { return .denied }
        return topic(named: name).map { .found($0) } ?? .missing
    }

    /// Finds a topic of an API whose later versions name topics by ID.
    func topic(
        _ name: ByteSlice,
        _ id: KafkaUUID,
        byID: Bool,
        for operation: ACLOperation
    ) -> Lookup {
        guard byID else { return topic(name, for: operation) }
        guard let entry = topic(withID: id) else { return .missing }
        return authorize(operation, .topic(entry.name)) ? .found(entry) : .denied
    }

    /// An earlier lookup under this call's permissions.
    func confirm(_ lookup: Lookup, for operation: ACLOperation) -> Lookup {
        lookup.entry.map { authorize(operation, .topic($0.name)) } == false ? .denied : lookup
    }

    /// The caller's topics on which it may perform the operation, sorted by name.
    func topics(for operation: ACLOperation) -> [TopicIndex.Entry] {
        let index = index
        return (context.shard.metadata?.topics(of: scope.tenant) ?? [])
            .compactMap { index[$0.id] }.filter { allows(operation, .topic($0.name)) }
    }

    private func own(_ entry: TopicIndex.Entry?) -> TopicIndex.Entry? {
        entry?.tenantPrefix == scope.topicPrefix ? entry : nil
    }
}

extension RequestHandler {
    func authorizer(_ call: Call) -> Authorizer { Authorizer(context: context, call: call) }
}

extension KafkaAPI {
    /// The API's name with a capital, as Kafka writes it.
    var auditName: String {
        let name = "\(self)"
        return name.prefix(1).uppercased() + name.dropFirst()
    }
}
