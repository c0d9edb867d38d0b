internal import MartletKeyspace
internal import MartletModel

/// Stages the races on a durable prefix that random faults and clients seldom meet.
///
/// Each uses new keys, whose history `DurableClients` check like any other.
final class DurableRaces: SimulationComponent {
    let context: SimulationContext
    private let host: NodeHost
    private let clients: DurableClients

    init(host: NodeHost, clients: DurableClients) {
        context = host.context
        self.host = host
        self.clients = clients
    }

    /// A leader that has handed over hears nothing, and gets a command after its successor has changed the key.
    func useFormerLeader(_ leader: SimulatedNode, of group: GroupID, partition: Int, writes: Bool) {
        let keys = clients.reserveKeys(from: partition)
        let end = now + options.electionTime / 2
        host.network.clogIncoming(leader, until: end)
        poll(until: end) { [self] in
            guard let successor = host.cluster.leader(of: group), successor !== leader else {
                return false
            }
            clients.send(["APPEND", keys.near, "a"], on: keys, to: successor) { [self] in
                let command = writes ? ["APPEND", keys.near, "b"] : ["GET", keys.near]
                clients.send(command, on: keys, to: leader)
            }
            return true
        }
    }

    /// A leader replicates a write, but hears of its commit only after the proposal has timed out.
    func delayAcknowledgements(to leader: SimulatedNode, partition: Int) {
        let keys = clients.reserveKeys(from: partition)
        host.network.clogIncoming(leader, until: now + options.requestTimeout * 5 / 4)
        clients.send(["APPEND", keys.near, "a"], on: keys, to: leader)
    }

    /// Lists the keys of an acknowledged transaction, whose commit has not reached `group`, the second partition.
    func listBeforeCommitArrives(at leader: SimulatedNode, of group: GroupID) {
        let others = host.cluster.awakeNodes.filter { $0 !== leader }
        guard let coordinator = others.first, let lister = others.last else { return }
        let keys = clients.reserveKeys(from: 0)
        func isPrepared() -> Bool { leader.keyspace(group)?.rowTable.transactions.isEmpty == false }
        clients.send(["MSET", keys.near, "a", keys.far, "b"], on: keys, to: coordinator) { [self] in
            clients.list(keys, at: lister)
        }
        poll(until: now + options.electionTime) { [self] in
            guard isPrepared() else { return false }
            host.network.cut(from: coordinator, to: leader)
            schedule(after: options.electionTime / 2) { [self] in
                host.network.restore(from: coordinator, to: leader)
            }
            return true
        }
    }

    /// Reads a key again and again while the leader's wall clock steps back and forth across its expiry.
    func readAroundExpiry(at leader: SimulatedNode, partition: Int) {
        let keys = clients.reserveKeys(from: partition)
        func read(times: Int) {
            guard times > 0 else { return }
            clients.send(["GET", keys.near], on: keys, to: leader) { [self] in
                schedule(after: 5_000_000) { read(times: times - 1) }
            }
        }
        clients.send(["SET", keys.near, "a"], on: keys, to: leader) { [self] in
            let time = context.wallMilliseconds + DurableClients.skewMilliseconds * 5 / 4
            clients.send(["PEXPIREAT", keys.near, "\(time)"], on: keys, to: leader) {
                read(times: 20)
            }
        }
    }

    private func poll(until end: UInt64, _ isDone: @escaping () -> Bool) {
        guard isFaulty, now < end, !isDone() else { return }
        schedule(after: max(100_000, options.network.typicalDelay)) {
            self.poll(until: end, isDone)
        }
    }
}

extension RowTable {
    /// The records of two-phase commits.
    var transactions: [Row] { rows(at: rank(of: "t")..<rank(of: "u")) }
}
