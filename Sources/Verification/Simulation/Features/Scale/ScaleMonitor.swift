internal import MartletCheckers
internal import MartletGroups
internal import MartletModel

/// Counts what overload causes, at a cost per turn that does not grow with the number of groups.
struct ScaleMonitor {
    struct Figures {
        var elections = 0
        /// The terms that ended without a leader.
        var failedElections = 0
        var stepDowns: [String: Int] = [:]
        var snapshotTransfers = 0
        var longestTurnNanoseconds: UInt64 = 0
    }

    private struct Election: Hashable {
        var group: GroupID
        var term: Term
    }

    var figures = Figures()
    private var elections: Set<Election> = []
    private var lastTerms: [GroupID: Term] = [:]

    mutating func observe(_ effects: ShardEffects, on host: ShardHost) throws(Violation) {
        figures.longestTurnNanoseconds = max(figures.longestTurnNanoseconds, host.cpu.backlog)
        for case .receive(_, _, 0, _, _) in effects.snapshotJobs { figures.snapshotTransfers += 1 }
        for case .lostLeadership(_, _, let reason) in effects.events {
            figures.stepDowns[reason.rawValue, default: 0] += 1
        }
        for case .becameLeader(let group, let term) in effects.events {
            figures.elections += 1
            if let last = lastTerms.updateValue(term, forKey: group), term > last {
                figures.failedElections += Int(term.number - last.number) - 1
            }
            guard elections.insert(Election(group: group, term: term)).inserted else {
                throw Violation(.electionSafety, "group \(group) has two leaders in term \(term)")
            }
        }
    }
}

/// The state of all replicas on the running nodes.
struct ReplicaCensus: CustomStringConvertible {
    private(set) var groupCount = 0
    private var replicaCount = 0
    private var awake: [GroupID] = []
    private var leaderless: [GroupID] = []
    /// The groups whose preferred leader runs, but does not lead.
    private var misplaced: [GroupID] = []
    private var waiting: [GroupID] = []
    private var moving: [GroupID] = []

    init(_ cluster: Cluster) {
        var (all, led) = (Set<GroupID>(), Set<GroupID>())
        for host in cluster.shards {
            for replica in host.shard.engine.replicas {
                replicaCount += 1
                all.insert(replica.id)
                if replica.isAwake { awake.append(replica.id) }
                if replica.isAwaitingTurn { waiting.append(replica.id) }
                guard replica.isLeader else { continue }
                led.insert(replica.id)
                if replica.placement.move != nil { moving.append(replica.id) }
                if let preferred = replica.placement.plannedLeader, preferred != host.node.id,
                    cluster.node(preferred)?.isRunning == true
                {
                    misplaced.append(replica.id)
                }
            }
        }
        groupCount = all.count
        leaderless = all.subtracting(led).sorted()
    }

    func isIdle(by scale: ScaleOptions) -> Bool {
        leaderless.isEmpty && moving.isEmpty && waiting.isEmpty && !awake.contains(.control)
            && 100 * awake.count <= scale.awakePercentMax * replicaCount
            && 100 * misplaced.count <= scale.misplacedPercentMax * groupCount
    }

    var description: String {
        [
            ("awake replicas", awake), ("groups without a leader", leaderless),
            ("not on their preferred leader", misplaced), ("moving", moving),
            ("replicas that wait for a turn", waiting),
        ].map { "\($1.count) \($0) \($1.prefix(4))" }.joined(separator: ", ")
    }
}
