internal import MartletController
internal import MartletModel
internal import MartletStreams

/// A consumer group that this node coordinates, with its committed offsets in existing partitions.
struct ConsumerGroupSample: Sendable {
    struct Commit: Sendable {
        let index: Int32
        let partition: ReplicatedGroup

        /// Never negative.
        let offset: Int64
    }

    struct Topic: Sendable {
        /// The stored name.
        let name: String
        var commits: [Commit] = []
    }

    /// The stored ID.
    let id: ByteSlice
    let tenant: String

    /// The ID as text, after the tenant's prefix.
    let label: String
    let memberCount: Int
    private(set) var topics: [Topic] = []

    /// Returns nil for a group of a deleted tenant, whose state remains until it expires.
    init?(_ id: ByteSlice, _ state: GroupState, in image: MetadataImage) {
        guard let (owner, local) = Self.owner(of: id, in: image.tenancy) else { return nil }
        self.id = id
        tenant = owner.name
        label = owner.qualify(Self.text(of: local))
        memberCount = state.consumers?.memberIDs.count ?? state.record?.members.count ?? 0
        var current: (name: ByteSlice, record: TopicRecord?)?
        for placed in state.offsets.sorted where placed.offset.offset.number >= 0 {
            let (name, index) = (placed.place.topic, placed.place.partition)
            if current?.name != name { current = (name, image.topic(coordinatorKey: name.text)) }
            guard let topic = current?.record, !topic.isDeleted,
                topic.partitions.indices.contains(Int(index))
            else { continue }
            if topics.last?.name != topic.name { topics.append(Topic(name: topic.name)) }
            topics[topics.count - 1].commits.append(
                Commit(
                    index: index,
                    partition: topic.partitions[Int(index)],
                    offset: placed.offset.offset.number
                )
            )
        }
    }

    /// Turns an ID of arbitrary bytes into bounded, valid UTF-8 that no other ID has.
    ///
    /// `%` and control characters are percent-encoded, and so are all non-ASCII bytes of invalid UTF-8. A long
    /// ID is cut and gets `%~` and a hash. The empty ID, which Prometheus would treat as no label, is `%~`.
    static func text(of id: ByteSlice) -> String {
        let isLong = id.count > ClusterMetricLimits.groupLabelBytesMax
        let bytes = id[0..<min(id.count, ClusterMetricLimits.groupLabelBytesMax)].array
        let isValid = String(validating: bytes, as: UTF8.self) != nil
        var text: [UInt8] = []
        for byte in bytes {
            if byte < 0x20 || byte == 0x7f || byte == UInt8(ascii: "%") || byte > 0x7f && !isValid {
                text += (byte < 0x10 ? "%0" : "%").utf8
                text += String(byte, radix: 16, uppercase: true).utf8
            } else {
                text.append(byte)
            }
        }
        if isLong || id.isEmpty { text += "%~".utf8 }
        if isLong { text += String(FNV1a.hash(of: id), radix: 16).utf8 }
        return String(decoding: text, as: UTF8.self)
    }

    private static func owner(of id: ByteSlice, in tenancy: Tenancy) -> (TenantRecord, ByteSlice)? {
        if let local = TenantID.default.localID(of: id) { return (tenancy.defaultTenant, local) }
        // See `TenantID.qualify(id:)`: a separator is followed by the tenant's number.
        let digits = id.array.dropFirst().prefix { (0x30...0x39).contains($0) }
        guard let number = UInt32(String(decoding: digits, as: UTF8.self)),
            let tenant = tenancy[TenantID(number)], let local = tenant.id.localID(of: id)
        else { return nil }
        return (tenant, local)
    }
}
