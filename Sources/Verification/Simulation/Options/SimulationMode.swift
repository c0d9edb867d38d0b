/// A family of runs, which the Simulator selects by the flag of the same name.
public enum SimulationMode: String, CaseIterable, Sendable {
    case keys
    case values
    case core
    case membership
    case starts
    case forced
    case trash
    case streams
    case queues
    case damage
    case tiering
    case maintenance
    case backups
    case access
    case tenants
    case encryption
    case cache
    case durable
    case registry
    case locks
    case leases
    case replacements
    case combined
    case placement
    case hotspots
    case scale
    case saturation

    /// By default, half of the seeds use value files and a quarter run erasure passes.
    public func options(
        seed: UInt64,
        usesValueFiles: Bool? = nil,
        erases: Bool? = nil
    ) -> SimulationOptions {
        var options = scenario(seed: seed)
        var random = SeededGenerator(seed: seed, subsystem: "storage")
        var drawn = (files: random.happens(permille: 500), erasure: random.happens(permille: 250))
        if options.scale != nil { drawn = (false, false) }
        if self == .maintenance { drawn = (true, true) }
        if usesValueFiles ?? (drawn.files || self == .values || self == .durable) {
            options.addValueFiles()
            if self == .durable { options.fitValueFilesToRows() }
            if [.core, .membership, .starts, .trash, .registry].contains(self) {
                options.addKeyClient()
            }
        }
        if self == .streams || self == .tiering { options.varyRecordStorage() }
        if self == .values, random.happens(permille: 150) { options.addValueOutages() }
        if erases ?? drawn.erasure { options.addErasure() }
        return options
    }

    private func scenario(seed: UInt64) -> SimulationOptions {
        switch self {
        case .keys: SimulationOptions(seed: seed)
        case .values: SimulationOptions(valuesSeed: seed)
        case .core: SimulationOptions(coreSeed: seed)
        case .membership: SimulationOptions(membershipSeed: seed)
        case .starts: SimulationOptions(startsSeed: seed)
        case .forced: SimulationOptions(forcedSeed: seed)
        case .trash: SimulationOptions(trashSeed: seed)
        case .streams: SimulationOptions(streamsSeed: seed)
        case .queues: SimulationOptions(queuesSeed: seed)
        case .damage: SimulationOptions(damageSeed: seed)
        case .tiering: SimulationOptions(tieringSeed: seed)
        case .maintenance: SimulationOptions(maintenanceSeed: seed)
        case .backups: SimulationOptions(backupsSeed: seed)
        case .access: SimulationOptions(accessSeed: seed)
        case .tenants: SimulationOptions(tenantsSeed: seed)
        case .encryption: SimulationOptions(encryptionSeed: seed)
        case .cache: SimulationOptions(cacheSeed: seed)
        case .durable: SimulationOptions(durableSeed: seed)
        case .registry: SimulationOptions(registrySeed: seed)
        case .locks: SimulationOptions(locksSeed: seed)
        case .leases: SimulationOptions(leaseSeed: seed)
        case .replacements: SimulationOptions(replacementSeed: seed)
        case .combined: SimulationOptions(combinedSeed: seed)
        case .placement: SimulationOptions(placementSeed: seed)
        case .hotspots: SimulationOptions(hotspotsSeed: seed)
        case .scale: SimulationOptions(scaleSeed: seed)
        case .saturation: SimulationOptions(saturationSeed: seed)
        }
    }

    public var summary: String {
        switch self {
        case .keys: "With etcd's clients."
        case .values: "With value files, and frequent faults of storage."
        case .core: "Simulate the core alone: no clients, no watchers, more nodes."
        case .membership: "The core alone, with membership changes."
        case .starts: "With starts and joins whose calls fail or are cut off."
        case .forced: "With topics, the loss of the cluster, and a forced recovery."
        case .trash: "With topics that are deleted, restored and purged."
        case .streams: "With topics, coordinators and Kafka's clients."
        case .queues: "With a share group and its dead-letter topic."
        case .damage: "With topics, damage in the flushed files of all nodes, and one node lost."
        case .tiering: "With topics that are tiered to a faulty object store."
        case .maintenance: "With topics, planned stops, group migration, a mirror and scrapes."
        case .backups: "With backups, their expiry and restores, on a faulty object store."
        case .access: "With users of a keyspace, whose clients must log in."
        case .tenants: "With tenants whose access changes while they use both ports."
        case .encryption: "With topics, on encrypted disks whose keys are rotated."
        case .cache: "With Redis clients on volatile and backed keys, while partitions move."
        case .durable: "With Redis clients on a durable prefix, while its partitions move."
        case .registry: "With the schema registry's clients on all nodes."
        case .locks: "With Lock and Campaign calls that are abandoned and retried on other nodes."
        case .leases: "Without faults and under load: leases must expire on time."
        case .replacements:
            "With topics, while nodes are replaced in overlapping steps over slow transfers."
        case .combined: "With topics, node replacements and authentication on both ports."
        case .placement: "With up to 15 nodes that join, leave, are drained and lose racks."
        case .hotspots:
            "With a skewed, even or light load, of which only the first moves partitions."
        case .scale: "With many groups whose work takes time: a restart, a lost zone, a reconnect."
        case .saturation: "Without faults and with saturating producers: no leader may move."
        }
    }
}
