import MartletCLISupport
import MartletClientCore
import MartletFormats
import MartletMonitoring

/// The size columns of `cluster status`.
struct NodeSizes {
    static let header = ["DISK USED", "DISK FREE", "KEY MEMORY"]

    private let usage: [UInt64: NodeUsage]

    init(_ answers: [MemberAnswer]) {
        usage = Dictionary(answers.map { ($0.id, NodeUsage($0)) }) { $1 }
    }

    /// All sizes are unknown unless the caller administers the cluster.
    init(_ client: EtcdClient) async { self.init((try? await client.reports([.host])) ?? []) }

    func cells(of member: UInt64) -> [String] {
        let node = usage[member]
        return [node?.diskUsedBytes, node?.diskFreeBytes, node?.keyBytes].map {
            NumberText.size($0)
        }
    }

    func fields(of member: UInt64) -> [OutputValue.Field] {
        let node = usage[member]
        let sizes: KeyValuePairs<String, UInt64?> = [
            "disk_total_bytes": node?.diskTotalBytes, "disk_used_bytes": node?.diskUsedBytes,
            "disk_free_bytes": node?.diskFreeBytes, "key_bytes": node?.keyBytes,
            "key_limit_bytes": node?.keyLimitBytes,
        ]
        return sizes.map { OutputValue.Field(name: $0.key, value: .integer($0.value)) }
    }
}
