internal import MartletBytes
internal import MartletCheckers
internal import MartletController
internal import MartletModel
internal import MartletStreams
internal import MartletTiering

/// Checks that every object that a partition references exists, and in the end that no other does.
final class TieringCheck: SimulationComponent, Workload {
    private static let interval: UInt64 = 50_000_000

    /// An object of another cluster, in a generation that would be garbage in this one.
    private static let foreignKey = RemoteKeys(namespace: "other")
        .key(of: RemoteSegment.ID(generation: 0, nonce: 1), part: 0, in: GroupID(20))

    let context: SimulationContext
    let store: SimulatedObjectStore
    private let cluster: Cluster
    private let monitor: StreamMonitor
    private var keys: RemoteKeys?

    /// The keys of the objects of each segment that has been seen.
    private var objectKeys: [RemoteSegment.ID: [String]] = [:]

    init(_ cluster: Cluster, monitor: StreamMonitor) {
        context = cluster.context
        store = SimulatedObjectStore(context)
        self.cluster = cluster
        self.monitor = monitor
    }

    func start() {
        guard options.streams.isTiered else { return }
        store.put(Self.foreignKey, "foreign")
        store.didDelete = { [unowned self] in try checkReferences() }
        poll()
    }

    func pendingConvergence() throws(Violation) -> Violation? {
        guard options.streams.isTiered else { return nil }
        let referenced = Set(try checkReferences())
        let orphan = keys.flatMap {
            store.keys(from: $0.partitions).first { !referenced.contains($0) }
        }
        return orphan.map { Violation(.tiering, "the orphan \($0) is never deleted") }
    }

    private func poll() {
        schedule(after: Self.interval) { [self] in
            try checkReferences()
            poll()
        }
    }

    /// Returns the keys that the latest state of each partition references.
    @discardableResult
    private func checkReferences() throws(Violation) -> [String] {
        guard store.objects[Self.foreignKey] != nil else {
            throw Violation(.tiering, "an object of another cluster was deleted")
        }
        for node in cluster.nodes where keys == nil {
            let name = ClusterConfigChange.remoteNamespaceSetting
            let setting = node.metadata?.clusterSettings.first { $0.name == name }
            keys = setting.map { RemoteKeys(namespace: $0.value) }
        }
        var referenced: [String] = []
        for partition in monitor.partitions {
            for segment in partition.remote.log.segments {
                referenced += try objects(of: segment, in: partition.group)
            }
        }
        if let missing = referenced.first(where: { store.objects[$0] == nil }) {
            throw Violation(.tiering, "\(missing) is referenced, but does not exist")
        }
        return referenced
    }

    private func objects(of segment: RemoteSegment, in group: GroupID) throws(Violation) -> [String]
    {
        if let known = objectKeys[segment.id] { return known }
        guard let keys else { return [] }
        let indexKey = keys.key(of: segment.id, part: nil, in: group)
        guard let stored = store.objects[indexKey]?.bytes,
            let index = try? RemoteIndex(stored: stored, of: segment)
        else { throw Violation(.tiering, "\(indexKey) is referenced, but missing or damaged") }
        mark(.segmentUploaded)
        let all =
            [indexKey] + (0..<index.partCount).map { keys.key(of: segment.id, part: $0, in: group) }
        objectKeys[segment.id] = all
        return all
    }
}
