internal import MartletCheckers
internal import MartletEtcdWire
internal import MartletModel

/// Writes, deletes and reverts the keys of one prefix, without waiting for earlier calls.
///
/// Each revision of the prefix must be a single new write, or the whole of a revert.
final class RevertWorkload: SimulationComponent, Workload {
    private static let keyCount = 5

    let context: SimulationContext
    private let cluster: Cluster
    private let keyspace: ObservedKeyspace
    private let client: EtcdClient
    private var random: SeededGenerator
    private var putCount = 0

    /// With the revision in its response, which is 0 if it wrote nothing.
    private var reverts: [(request: RevertRequest, revision: Int64?)] = []

    init(_ network: ClientNetwork, monitors: Monitors) {
        context = network.context
        cluster = network.cluster
        keyspace = monitors.keyspaces.all.first ?? ObservedKeyspace(name: nil)
        client = EtcdClient(network, name: "reverter")
        random = SeededGenerator(seed: network.options.seed, subsystem: "reverts")
    }

    func start() {
        guard options.revertsKeys else { return }
        keyspace.history.owned = KeyInterval(key: "a", rangeEnd: "revert")
        schedule(after: 300_000_000) { self.sendNext() }
    }

    private static func key(_ number: Int) -> ByteSlice { ByteSlice("revert/\(number)") }

    private func sendNext() {
        guard isFaulty else { return }
        schedule(after: random.pick([1_000_000, 40_000_000, 80_000_000])) { self.sendNext() }
        let (node, key) = (random.pick(cluster.nodes), Self.key(random.below(Self.keyCount)))
        switch random.below(4) {
        case 0: client.send(.deleteRange, DeleteRangeRequest(key: key), to: node)
        case 1: revert(on: node)
        default:
            putCount += 1
            client.send(.put, PutRequest(key: key, value: ByteSlice("r\(putCount)")), to: node)
        }
    }

    private func revert(on node: SimulatedNode) {
        let from = max(1, keyspace.history.lastRevision - Int64(random.pick([0, 0, 10])))
        let request = RevertRequest(
            key: Self.key(0),
            rangeEnd: Self.key(Self.keyCount),
            toRevision: max(1, from - Int64(random.between(1...60))),
            fromRevision: from,
            skipsChanged: random.happens(permille: 300)
        )
        let index = reverts.count
        reverts.append((request, nil))
        client.call(.revert, request.encoded, on: node, timeout: options.requestTimeout) {
            guard case .success(let message) = $0 else { return }
            self.reverts[index].revision = try RevertResponse(response: message).revision
        }
    }

    func checkResults() throws(Violation) {
        guard options.revertsKeys else { return }
        let keys = (0..<Self.keyCount).map(Self.key)
        // By revision, each key's value and the revision that last wrote or deleted it.
        var states = Array(repeating: keys.map { _ in Version() }, count: 2)
        var values: Set<ByteSlice> = []
        for change in keyspace.history.changes {
            let before = states[states.count - 1]
            var after = before
            var isNew = true
            for event in change.events {
                guard let kv = event.kv, let index = keys.firstIndex(of: kv.key) else { continue }
                let value = event.type == .delete ? nil : kv.value
                after[index] = Version(value: value, revision: change.revision)
                isNew = change.events.count == 1 && value.map { values.insert($0).inserted } ?? true
            }
            states.append(after)
            let answered = reverts.filter { $0.revision == change.revision }
            guard !isNew || !answered.isEmpty else { continue }
            let candidates = answered.isEmpty ? reverts.filter { $0.revision == nil } : answered
            guard candidates.contains(where: { Self.result(of: $0.request, states) == after })
            else {
                throw Violation(
                    .strictSerializability,
                    "revision \(change.revision) is not a whole revert: \(change.events.map(\.line))"
                )
            }
            mark(.keysReverted)
        }
    }

    private struct Version: Equatable {
        var value: ByteSlice?
        var revision: Int64 = 0
    }

    /// What the last of `states` must be if the revert made it; nil if it had to be refused.
    private static func result(of request: RevertRequest, _ states: [[Version]]) -> [Version]? {
        let revision = states.count - 1
        guard request.fromRevision < revision else { return nil }
        let (old, undone) = (states[Int(request.toRevision)], states[Int(request.fromRevision)])
        var keys = states[revision - 1]
        for index in keys.indices
        where ![undone[index].value, keys[index].value].contains(old[index].value) {
            if keys[index] == undone[index] {
                keys[index] = Version(value: old[index].value, revision: Int64(revision))
            } else if !request.skipsChanged {
                return nil
            }
        }
        return keys
    }
}
