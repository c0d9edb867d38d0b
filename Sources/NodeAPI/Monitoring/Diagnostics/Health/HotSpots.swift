internal import MartletController
internal import MartletFormats
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// The keys and partitions whose load no move can spread: copied on a shard, and evaluated on a worker.
struct HotSpots: Sendable {
    private static let keyBytesShownMax = 200

    private let image: MetadataImage
    private let history: LoadHistory
    private let down: [NodeID]
    private let keys: [Condition]

    /// `viewer` is the tenant whose admin asks, which is the default one for a cluster admin.
    init(_ context: FrontContext, _ image: MetadataImage, for viewer: TenantID) {
        let shard = context.shard
        (self.image, history, down) = (image, context.load.history, shard.downMembers)
        keys = context.load.keys.hotKeys.compactMap { hot in
            guard let record = image.keyspace(of: hot.group), !record.isDeleted else { return nil }
            let name = TenantName.localName(of: record.name)
            var condition = Condition(
                .hotPartitions,
                .warning,
                "one key of \(KeyspaceName.title(of: name)) takes about \(hot.requestsPerSecond) requests/s",
                fix: "watch the key instead of polling it, or split it over several keyspaces"
            ).about(stored: record.name)
            // Each node has its own clients, and so its own rate.
            condition.subject = nil
            // A keyspace's own users decide who reads it, but cluster admins manage the default one's.
            let isReadable =
                hot.group == .defaultKeyspace || shard.keyspace(hot.group)?.isGuarded == false
            if isReadable, condition.tenant == image.tenancy[viewer]?.name,
                !KeyspaceName.isSystem(name)
            {
                condition.key = Self.quoted(hot.key)
            }
            return condition
        }
    }

    var conditions: [Condition] {
        guard history.hasLoad else { return keys }
        return keys + history.immovablePartitions(in: image, down: down).compactMap(condition)
    }

    /// The key in printable ASCII, with `\xNN` for other bytes, quotes and backslashes.
    static func quoted(_ key: ByteSlice) -> String {
        let shown = key.array.prefix(keyBytesShownMax).map { byte -> String in
            let scalar = Unicode.Scalar(byte)
            let isPlain = (0x20..<0x7f).contains(byte) && scalar != "\"" && scalar != "\\"
            return isPlain ? String(scalar) : (byte < 16 ? "\\x0" : "\\x") + String(byte, radix: 16)
        }
        return "\"\(shown.joined())\"" + (key.count > keyBytesShownMax ? "..." : "")
    }

    private func condition(of rate: GroupRate) -> Condition? {
        guard let (topic, index) = image.partition(of: rate.group), !topic.isDeleted else {
            return nil
        }
        let name = "\(TenantName.localName(of: topic.name))/\(index)"
        return Condition(
            .hotPartitions,
            .warning,
            "\(name) is too hot to move: with a load of \(Format.bytes(Double(rate.total)))/s, "
                + "any node that leads it is far busier than the others",
            fix: "add partitions to the topic, and give the records more distinct keys, or none"
        ).about(name, of: TenantName.split(topic.name)?.tenant ?? TenantName.ofDefault)
    }
}
