public import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
public import MartletModel

/// The prefixes of durable partitions, of which the cluster's metadata has only the IDs.
public struct PrefixNames: Sendable {
    private struct Rule: Decodable {
        let prefix, id: String
    }

    private var prefixes: [UInt64: String] = [DurablePartition.ofDefault.prefixID: ""]

    public init() {}

    /// Whether the text has a prefix's ID where reading the rules could give the prefix.
    public static func isNeeded(for text: String) -> Bool { text.contains("cache prefix #") }

    /// Adds the present and former prefixes of the client's tenant, as far as it can read them at once.
    public mutating func read(from client: any KeyspaceAPI) async {
        var options = CallOptions(keyspace: SystemKeyspaceName.cache.rawValue)
        options.timeout = .seconds(2)
        let request = RangeRequest(key: "prefixes/", rangeEnd: "removed0", serializable: true)
        for entry in (try? await client.call(request, options: options))?.kvs ?? [] {
            guard let rule = try? BoundedDecoder().decode(Rule.self, from: entry.value.array),
                let id = UInt64(rule.id, radix: 16)
            else { continue }
            prefixes[id] = rule.prefix
        }
    }

    /// Nil unless the item is a partition whose prefix is known.
    public func prefix(of item: TrashSummary) -> String? {
        item.partition.flatMap { prefixes[$0.prefixID] }
    }

    /// Puts the prefixes in the place of their IDs.
    public func resolving(_ text: String) -> String {
        // Longer IDs come first, because a shorter one may begin them.
        prefixes.sorted { $0.key > $1.key }.reduce(text) { text, entry in
            text.replacing(
                DurablePartition.title(ofPrefix: entry.key),
                with: "cache prefix '\(entry.value)'"
            )
        }
    }
}
