public import MartletModel

/// The fields that releases after 0.3 add to a metadata record, as bytes by tag.
///
/// Every release stores them alike, whether or not it knows their meaning (docs/design/upgrades.md).
public struct TaggedFields: Sendable, Equatable {
    /// Part of the stored format: a command with a longer value is skipped.
    public static let valueBytesMax = 64 << 10

    private struct Field: Equatable {
        let tag: UInt8
        let value: ByteSlice
    }

    /// Sorted by tag.
    private var fields: [Field] = []

    public init() {}

    public var isEmpty: Bool { fields.isEmpty }

    /// In ascending order.
    public var tags: [UInt8] { fields.map(\.tag) }

    /// Empty for a field that has its default.
    public subscript(tag: UInt8) -> ByteSlice {
        get { fields.first { $0.tag == tag }?.value ?? .empty }
        set {
            precondition(newValue.count <= Self.valueBytesMax, "tagged field \(tag) is too long")
            fields.put(Field(tag: tag, value: newValue), by: \.tag)
        }
    }

    /// Takes the values that a command names; an empty one resets its field.
    fileprivate mutating func update(_ changes: TaggedFields) {
        for field in changes.fields { fields.put(field, by: \.tag) }
        fields.removeAll { $0.value.isEmpty }
    }
}

extension MetadataImage {
    /// Stores a command's tagged fields in the record that it has just created or changed.
    ///
    /// Other commands have no such record. Adding one here changes replicated state, and needs a feature level.
    mutating func store(_ fields: TaggedFields, of command: ClusterRecord) {
        switch command {
        case .memberAdded(let member): store(fields, inMember: member.id)
        case .memberUpdated(let id, _): store(fields, inMember: id)
        case .keyspaceCreated(let name), .placedKeyspaceCreated(let name, _),
            .keyspacePolicySet(let name, _):
            guard var keyspace = keyspace(named: name) else { return }
            keyspace.tagged.update(fields)
            put(keyspace)
        case .topicCreated(let creation): store(fields, inTopic: creation.name)
        case .topicConfigured(let name, _, _): store(fields, inTopic: name)
        case .userChanged(let change):
            guard var user = users[change.name] else { return }
            user.tagged.update(fields)
            users.put(user, seed: change.seed)
        case .groupConfigured(let change, _):
            guard let index = groupConfigs.firstIndex(where: { $0.group == change.group })
            else { return }
            groupConfigs[index].tagged.update(fields)
        case .tenancyChanged(.tenantCreated(let name, _, _, _)),
            .tenancyChanged(.tenantUpdated(let name, _, _)):
            guard var tenant = tenancy[name: name] else { return }
            tenant.tagged.update(fields)
            tenancy.put(tenant)
        case .clusterConfigured, .votersConfigured: tagged.update(fields)
        case _: return
        }
    }

    private mutating func store(_ fields: TaggedFields, inMember id: NodeID) {
        guard let index = members.firstIndex(where: { $0.id == id }) else { return }
        members[index].tagged.update(fields)
    }

    private mutating func store(_ fields: TaggedFields, inTopic name: String) {
        guard var topic = topic(named: name) else { return }
        topic.tagged.update(fields)
        put(topic)
    }
}
