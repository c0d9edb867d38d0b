internal import MartletCheckers
internal import MartletController
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// Checks that every object that a partition references exists, and in the end that no other does.
///
/// An object must also outlast its last reference by the grace period, and manifests must catch up.
final class TieringCheck: SimulationComponent, Workload {
    static let manifestKey = ManifestKey(secret: "secret", wrapped: "wrapped")
    static let probeNanoseconds: UInt64 = 3_000_000_000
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

    /// When each object was last seen referenced.
    private var lastReferenced: [String: UInt64] = [:]

    init(_ cluster: Cluster, monitor: StreamMonitor) {
        context = cluster.context
        store = SimulatedObjectStore(context)
        self.cluster = cluster
        self.monitor = monitor
    }

    func start() {
        guard options.streams.isTiered else { return }
        store.put(Self.foreignKey, "foreign")
        store.didDelete = { [unowned self] in try checkDeletion(of: $0) }
        poll()
    }

    func pendingConvergence() throws(Violation) -> Violation? {
        guard options.streams.isTiered else { return nil }
        let referenced = Set(try checkReferences())
        let orphan = keys.flatMap {
            store.keys(from: $0.partitions).first { !referenced.contains($0) && !isHeld($0) }
        }
        return orphan.map { Violation(.tiering, "the orphan \($0) is never deleted") }
            ?? outdatedManifest
    }

    /// With a grace period, garbage stays while a replica of its partition is down (docs/design/tiering.md).
    private func isHeld(_ key: String) -> Bool {
        guard options.deletionDelayMilliseconds > 0, let group = keys?.parse(key)?.group,
            let (topic, index) = cluster.healedMembers.first?.metadata?.partition(of: group)
        else { return false }
        return topic.partitions[index].replicas.contains { cluster.node($0)?.isLeftBroken == true }
    }

    private var outdatedManifest: Violation? {
        guard let keys else { return nil }
        let outdated = monitor.partitions.first { partition in
            let latest = store.keys(from: keys.manifests(of: partition.group)).last
            let stored = latest.flatMap { store.objects[$0] }.flatMap {
                try? StoredManifest($0.bytes)
            }
            let manifest = try? stored?.open(secret: stored?.wrappedKey == nil ? nil : "secret")
            return manifest?.segments ?? [] != partition.remote.log.segments
        }
        return outdated.map { Violation(.tiering, "the manifest of \($0.group) stays outdated") }
    }

    private func checkDeletion(of deleted: [String]) throws(Violation) {
        try checkReferences()
        // A fast clock shortens the period: by a fifth, or by the run's drift if that is more.
        let delay =
            UInt64(options.deletionDelayMilliseconds)
            * (1_000_000_000_000 / (1_000_000 + max(250_000, UInt64(options.clockDrift))))
        // A node extrapolates the store's clock from its last probe, which may precede the period.
        let lead = Self.probeNanoseconds * options.clockDrift / (1_000_000 + options.clockDrift)
        for key in deleted {
            guard let time = lastReferenced[key], now + lead < time + delay else { continue }
            throw Violation(.tiering, "\(key) was deleted within its grace period")
        }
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
        for key in referenced { lastReferenced[key] = now }
        return referenced
    }

    /// The keys of a segment's index and parts.
    func objects(of segment: RemoteSegment, in group: GroupID) throws(Violation) -> [String] {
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
