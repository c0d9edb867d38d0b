internal import MartletCheckers
internal import MartletController
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel

/// Waits for a whole erasure pass on each idle shard, and then searches its disk for compacted values.
///
/// Encryption hides all values from the search, and compression some.
final class ErasureCheck: SimulationComponent, Workload {
    private static let markerStart = UInt8(ascii: "#")
    private static let markerBytes = 17

    let context: SimulationContext
    private let cluster: Cluster
    private let monitor: KeyspaceMonitor
    /// The markers that no replica retained when the wait began.
    private var compacted: Set<[UInt8]>?
    private var isDone = false

    init(_ cluster: Cluster, monitor: KeyspaceMonitor) {
        context = cluster.context
        self.cluster = cluster
        self.monitor = monitor
    }

    /// The text by which a value is recognized.
    static func marker(_ random: UInt64) -> String { "#" + String(random | 1 << 63, radix: 16) }

    private static func markers(in bytes: [UInt8]) -> [[UInt8]] {
        bytes.indices.filter { bytes[$0] == markerStart }
            .map { Array(bytes[$0...].prefix(markerBytes)) }
    }

    func pendingConvergence() throws(Violation) -> Violation? {
        guard options.erases, !isDone else { return nil }
        let markers = compacted ?? Set(monitor.all.flatMap(compactedMarkers))
        compacted = markers
        let hosts = cluster.healedMembers.flatMap { $0.process?.shards ?? [] }
        if let host = hosts.filter(awaitsPass).first {
            return Violation(.erasure, "\(host) completes no erasure pass")
        }
        isDone = true
        guard !markers.isEmpty, !options.encrypts else { return nil }
        mark(.erasedValuesSearched)
        for host in hosts { try search(host, for: markers) }
        return nil
    }

    /// The pass in progress may have begun before the last compaction.
    private func awaitsPass(_ host: ShardHost) -> Bool {
        let passes = host.shard.counters.erasurePasses
        let awaited = host.observed.awaitedErasurePasses ?? passes + 2
        host.observed.awaitedErasurePasses = awaited
        return passes < awaited
    }

    private func compactedMarkers(of observed: ObservedKeyspace) -> [[UInt8]] {
        guard let group = observed.group,
            let keyspace = cluster.healedMembers.compactMap({ $0.keyspace(group) }).first
        else { return [] }
        // `ignore_value` can give a retained version the value of a compacted one.
        let retained = Set(
            keyspace.retainedVersions.map { $0.digest ?? ValueDigest(of: $0.record.value) }
        )
        return observed.history.changes.flatMap(\.events).compactMap(\.kv?.value)
            .filter { !retained.contains(ValueDigest(of: $0)) }
            .flatMap { Self.markers(in: $0.array) }
    }

    private func search(_ host: ShardHost, for markers: Set<[UInt8]>) throws(Violation) {
        let disk = host.volume.disk
        for (path, _) in disk.files {
            for marker in Self.markers(in: disk.file(at: path)?.content ?? [])
            where markers.contains(marker) {
                throw Violation(.erasure, "\(path) on \(host) still has \(ByteSlice(marker).text)")
            }
        }
    }
}
