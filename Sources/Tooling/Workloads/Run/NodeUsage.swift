/// The samples of one node's `/metrics` page, summed over their labels.
public struct MetricsSample: Sendable {
    private var sums: [Substring: Double] = [:]

    /// The node's ID in hexadecimal; nil if the page has none.
    public private(set) var nodeID: String?
    private(set) var shards = 0

    /// Parses the Prometheus text format, and skips lines that it does not need or understand.
    public init(page: String) {
        let wanted = Set(NodeUsage.Quantity.allCases.flatMap(\.metrics) + [Self.startTime])
        for line in page.utf8.split(separator: UInt8(ascii: "\n")).map(Substring.init)
        where line.utf8.first != UInt8(ascii: "#") {
            let name = Substring(line.utf8.prefix { !"{ ".utf8.contains($0) })
            if name == "etcd_server_id" {
                nodeID = line.split(separator: "\"").dropFirst().first.map(String.init)
            }
            guard wanted.contains(String(name)),
                let value = line.split(separator: " ").last.flatMap({ Double($0) }),
                (0..<1e18).contains(value)
            else { continue }
            sums[name, default: 0] += value
            if name == "martlet_per_shard_cpu_seconds_total" { shards += 1 }
        }
    }

    private static let startTime = "process_start_time_seconds"

    /// Whether the page has what planning needs at least.
    public var hasProcessMetrics: Bool { sums["process_cpu_seconds_total"] != nil }

    /// Whether the counters of an earlier sample were reset since.
    public func hasRestarted(since earlier: MetricsSample) -> Bool {
        abs(sum([Self.startTime]) - earlier.sum([Self.startTime])) > 1
            || sum(["process_cpu_seconds_total"]) < earlier.sum(["process_cpu_seconds_total"])
    }

    func sum(_ names: [String]) -> Double { names.reduce(0) { $0 + sums[$1[...], default: 0] } }
}

/// What one node spent during a run.
public struct NodeUsage: Sendable, Equatable {
    /// The raw values are the fields of a result file.
    public enum Quantity: String, Sendable, CaseIterable {
        case cpuSeconds = "cpu_seconds"
        case journalBytes = "journal_bytes"
        case journalSyncs = "journal_syncs"
        case journalSyncSeconds = "journal_sync_seconds"
        case peerReceivedBytes = "peer_received_bytes"
        case peerSentBytes = "peer_sent_bytes"
        case clientReceivedBytes = "client_received_bytes"
        case clientSentBytes = "client_sent_bytes"

        /// The rest are levels, at the end of the run unless the name says otherwise.
        case memoryStartBytes = "memory_start_bytes"
        case memoryBytes = "memory_bytes"
        case recordBytes = "record_bytes"
        case shards

        public var isSeconds: Bool { self == .cpuSeconds || self == .journalSyncSeconds }

        fileprivate var metrics: [String] {
            switch self {
            case .cpuSeconds: ["process_cpu_seconds_total"]
            case .journalBytes: ["etcd_disk_wal_write_bytes_total"]
            case .journalSyncs: ["etcd_disk_wal_fsync_duration_seconds_count"]
            case .journalSyncSeconds:
                [
                    "etcd_disk_wal_fsync_duration_seconds_sum",
                    "martlet_journal_write_duration_seconds_sum",
                ]
            case .peerReceivedBytes: ["etcd_network_peer_received_bytes_total"]
            case .peerSentBytes: ["etcd_network_peer_sent_bytes_total"]
            case .clientReceivedBytes:
                [
                    "etcd_network_client_grpc_received_bytes_total",
                    "martlet_kafka_received_bytes_total",
                ]
            case .clientSentBytes:
                ["etcd_network_client_grpc_sent_bytes_total", "martlet_kafka_sent_bytes_total"]
            case .memoryStartBytes, .memoryBytes: ["process_resident_memory_bytes"]
            case .recordBytes: ["martlet_record_bytes"]
            case .shards: ["martlet_per_shard_cpu_seconds_total"]
            }
        }
    }

    var values: [Quantity: Double] = [:]

    public subscript(quantity: Quantity) -> Double { values[quantity, default: 0] }
}

extension NodeUsage {
    public init(from start: MetricsSample, to end: MetricsSample) {
        for quantity in Quantity.allCases {
            let (before, after) = (start.sum(quantity.metrics), end.sum(quantity.metrics))
            values[quantity] =
                switch quantity {
                case .memoryStartBytes: before
                case .memoryBytes, .recordBytes: after
                case .shards: Double(end.shards)
                default: max(0, after - before)
                }
        }
    }
}
