internal import MartletCheckers
internal import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel

/// Creates, writes, reads, drops and restores keyspaces, and checks that they stay whole and isolated.
final class TransientKeyspaceWorkload: SimulationComponent, Workload, TurnObserver {
    private enum Request {
        case create(String)
        case drop(String)
        case trash(TrashChange)
        case put(GroupID, key: ByteSlice)
        /// A read must find as many keys as were acknowledged when it began.
        case read(GroupID, acknowledged: Int)
    }

    /// One keyspace, from its creation to its end.
    private struct Record {
        let name: String
        /// Whether a creation request was answered with this group.
        var isClaimed = false
        /// Each key is written once and starts with the group's number.
        var acknowledged: [ByteSlice] = []
    }

    /// There are few names, so that each is reused.
    private static let names = ["a", "b", "c"]

    let context: SimulationContext
    private let cluster: Cluster
    private let catalog: GroupCatalog
    private let convergence: ConvergenceCheck
    private var random: SeededGenerator
    private var lastRequest: UInt64 = 0
    private var pending: [UInt64: Request] = [:]
    private var records: [GroupID: Record] = [:]

    init(_ cluster: Cluster, catalog: GroupCatalog, convergence: ConvergenceCheck) {
        context = cluster.context
        self.cluster = cluster
        self.catalog = catalog
        self.convergence = convergence
        random = SeededGenerator(seed: context.options.seed, subsystem: "keyspaces")
    }

    func start() {
        if options.keyspacePause > 0 { schedule(after: 300_000_000) { self.sendNext() } }
    }

    private func sendNext() {
        guard isFaulty else { return }
        schedule(after: random.heavyTailed(options.keyspacePause)) { self.sendNext() }
        let node = random.pick(cluster.nodes)
        guard node.isAwake(at: now), let process = node.process, let image = node.metadata else {
            return
        }
        let name = random.pick(Self.names)
        guard image.isFounded else { return }
        if let keyspace = image.keyspace(named: name) {
            use(keyspace, on: process)
        } else if let item = image.trash.items.first(where: { $0.deletion.name == name }),
            random.below(3) > 0
        {
            let restore = TrashChange.restored(item.id, name: name, existingName: nil)
            propose(random.below(4) > 0 ? restore : .purged(item.id), on: process)
        } else {
            process.home.call { $0.propose(.keyspaceCreated(name), for: begin(.create(name))) }
            mark(.keyspaceCreationAsked)
        }
    }

    private func use(_ keyspace: KeyspaceRecord, on process: NodeProcess) {
        let (group, name) = (keyspace.group, keyspace.name)
        switch random.below(10) {
        case 0:
            process.home.call { $0.propose(.keyspaceDropped(name), for: begin(.drop(name))) }
            mark(.keyspaceDropAsked)
        case 1:
            // An item that is due at once makes its expiry race with a restore.
            let deadline: Int64 = random.below(2) == 0 ? .min : .max
            propose(
                .deleted(TrashItem.Deletion(.keyspace, name, at: 0, until: deadline)),
                on: process
            )
        case 1...6:
            let key = ByteSlice("\(group)/\(lastRequest + 1)")
            let body = PutRequest(key: key, value: "value").encoded
            let waiter = begin(.put(group, key: key))
            process.owner(of: group).call { $0.propose(.put, body: body, to: group, for: waiter) }
        default:
            let waiter = begin(.read(group, acknowledged: records[group]?.acknowledged.count ?? 0))
            process.owner(of: group).call { $0.read(group, for: waiter) }
        }
    }

    private func propose(_ change: TrashChange, on process: NodeProcess) {
        process.home.call { $0.propose(.trashChanged(change), for: begin(.trash(change))) }
    }

    private func begin(_ request: Request) -> Waiter {
        lastRequest += 1
        pending[lastRequest] = request
        log("transient keyspaces: \(request)")
        return DirectCaller.transientKeyspaces.waiter(lastRequest)
    }

    func turnComputed(_ effects: ShardEffects, on host: ShardHost) throws(Violation) {
        guard options.keyspacePause > 0, let image = host.shard.metadata else { return }
        for group in effects.droppedGroups { catalog.dropKeyspace(group) }
        try checkTrash(of: image)
        for keyspace in image.keyspaces where Self.names.contains(keyspace.name) {
            try note(keyspace)
            if host.owns(keyspace.group) { try checkInitialVoters(of: keyspace.group, host.shard) }
        }
    }

    /// Checks that each deleted keyspace is listed in the trash, under the name that it had.
    private func checkTrash(of image: MetadataImage) throws(Violation) {
        guard image.trash.wasUsed else { return }
        let listed = image.trash.items.map(\.storedName).sorted()
        let deleted = image.keyspaces.filter(\.isDeleted).map(\.name)
        guard listed == deleted else {
            throw Violation(.keyspaceAgreement, "the trash lists \(listed), and holds \(deleted)")
        }
        for item in image.trash.items {
            for group in image.groups(of: item) {
                try note(KeyspaceRecord(name: item.deletion.name, group: group))
            }
        }
    }

    private func note(_ keyspace: KeyspaceRecord) throws(Violation) {
        guard let known = records[keyspace.group] else {
            records[keyspace.group] = Record(name: keyspace.name)
            return catalog.addKeyspace(keyspace.group)
        }
        guard known.name == keyspace.name else {
            throw Violation(
                .keyspaceIsolation,
                "group \(keyspace.group) was given to \(known.name), then to \(keyspace.name)"
            )
        }
    }

    /// Checks that a group with an empty log has the cluster's voters.
    private func checkInitialVoters(of group: GroupID, _ shard: Shard) throws(Violation) {
        guard shard.status(group)?.lastIndex == .zero, let voters = shard.members(group)?.voters,
            voters != cluster.founders.map(\.id)
        else { return }
        throw Violation(.keyspaceAgreement, "group \(group) begins with the voters \(voters)")
    }

    func turnEnded(_ effects: ShardEffects, on host: ShardHost) throws(Violation) {
        for completion in effects.completions
        where DirectCaller.transientKeyspaces.owns(completion) {
            switch (pending.removeValue(forKey: completion.waiter.request), completion.result) {
            case (.create, .metadataChanged(.keyspace(let keyspace))):
                try note(keyspace)
                guard records[keyspace.group]?.isClaimed == false else {
                    throw Violation(.keyspaceIsolation, "group \(keyspace.group) was given twice")
                }
                records[keyspace.group]?.isClaimed = true
                mark(.keyspaceCreated)
            case (_, .metadataChanged(.keyspaceDropped(let keyspace))):
                catalog.dropKeyspace(keyspace.group)
                mark(.keyspaceDropped)
            case (.trash, .metadataChanged(.trashChanged)): mark(.trashChanged)
            case (.put(let group, let key), .applied(.success)):
                records[group]?.acknowledged.append(key)
                mark(.passingKeyspaceWritten)
            case (.read(let group, let count), .readable):
                try checkKeys(of: group, upTo: count, on: host.node)
                mark(.passingKeyspaceRead)
            default: continue
            }
        }
    }

    /// Checks that the replica has the first acknowledged keys and none of another keyspace.
    private func checkKeys(
        of group: GroupID,
        upTo count: Int,
        on node: SimulatedNode
    ) throws(Violation) {
        guard let record = records[group], !catalog.isDropped(group),
            let keyspace = node.keyspace(group)
        else { return }
        let found: [ByteSlice]
        do throws(KeyspaceError) {
            let request = RangeRequest(key: "\0", rangeEnd: "\0", keysOnly: true)
            found = try keyspace.range(request).kvs.map(\.key)
        } catch {
            throw Violation(.keyspaceIsolation, "group \(group) cannot be read: \(error)")
        }
        for key in found where !key.text.hasPrefix("\(group)/") {
            throw Violation(
                .keyspaceIsolation,
                "group \(group) on node \(node.id) has the key \(key.text) of another keyspace"
            )
        }
        let held = Set(found)
        for key in record.acknowledged.prefix(count) where !held.contains(key) {
            throw Violation(
                .keyspaceIsolation,
                "\(key.text) was acknowledged in group \(group) and is missing on node \(node.id)"
            )
        }
    }

    /// Requires every node to have exactly the keyspaces of the metadata, with equal contents.
    func pendingConvergence() throws(Violation) -> Violation? {
        let members = cluster.healedMembers
        guard options.keyspacePause > 0, let image = members.first?.metadata else { return nil }
        if let item = image.trash.items.first(where: { $0.deletion.deadline == .min }),
            image.expiryPause(of: item) == nil
        {
            return Violation(.keyspaceAgreement, "\(item.storedName) has not expired")
        }
        let expected = image.keyspaces.map(\.group).filter(isTransient).sorted()
        for node in members {
            let open = node.process?.shards.flatMap(\.shard.groupIDs).filter(isTransient).sorted()
            guard open == expected else {
                return Violation(
                    .keyspaceAgreement,
                    "node \(node.id) has the keyspaces \(open ?? []), expected \(expected)"
                )
            }
            if let path = node.paths.first(where: { isLeftOver($0, besides: expected) }) {
                return Violation(.keyspaceIsolation, "node \(node.id) still has \(path)")
            }
        }
        for group in expected {
            if let pending = convergence.pendingReplication(of: group) { return pending }
            if let pending = try difference(in: group, among: members, image) { return pending }
        }
        return nil
    }

    private func isTransient(_ group: GroupID) -> Bool {
        group > .lastReserved && !catalog.isStream(group) && !catalog.keyspaceGroups.contains(group)
    }

    /// Whether the path is a snapshot of a dropped keyspace.
    private func isLeftOver(_ path: String, besides expected: [GroupID]) -> Bool {
        let parts = path.split(separator: "/")
        guard parts.count > 2, parts[0] == "groups", let number = UInt64(parts[1]) else {
            return false
        }
        return isTransient(GroupID(number)) && !expected.contains(GroupID(number))
    }

    private func difference(
        in group: GroupID,
        among nodes: [SimulatedNode],
        _ image: MetadataImage
    ) throws(Violation) -> Violation? {
        let hash = nodes.first?.keyspace(group)?.contentHash
        for node in nodes {
            guard node.members(group)?.voters == image.votingMembers else {
                return Violation(
                    .keyspaceAgreement,
                    "group \(group) does not have the members \(image.votingMembers)"
                )
            }
            guard node.keyspace(group)?.contentHash == hash else {
                return Violation(.convergence, "group \(group) differs between nodes")
            }
            try checkKeys(of: group, upTo: .max, on: node)
        }
        return nil
    }
}
