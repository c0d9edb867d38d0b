internal import MartletController

// Members that come and go.
extension SimulationOptions {
    /// The core alone, with a few founders among up to seven nodes, and changes of who belongs to them.
    ///
    /// In every second run disks rot besides, in one of four some are exchanged, and where there is a
    /// keyspace it mostly has clients. No node stays broken: it might be of the few that a smaller group
    /// cannot do without.
    ///
    /// With `mayVaryVoters`, most runs of six or seven nodes also raise and lower the limit of voters.
    public init(membershipSeed seed: UInt64, mayVaryVoters: Bool = true) {
        var exchanges = SeededGenerator(seed: seed, subsystem: "exchanges besides")
        self.init(
            coreSeed: seed,
            exchangesDisks: exchanges.happens(permille: 170) || Self.exchangesDisks(in: seed)
        )
        var random = SeededGenerator(seed: seed, subsystem: "membership")
        nodes = random.pick([4, 5, 6, 7])
        founders = random.pick([1, 2, 3, 3, 3])
        var damage = SeededGenerator(seed: seed, subsystem: "damage besides")
        if damage.happens(permille: 500) { faults.removeAll { $0 == .bitRot } }
        leavesSomeBroken = false
        faultSeconds = random.between(UInt64(10)...90)
        recordPause = random.pick([50_000_000, 300_000_000])
        memberPause = random.pick([100_000_000, 1_000_000_000, 4_000_000_000])
        // A group whose members are changed by a leader that is not the control group's.
        keyspaces = random.pick([0, 1, 1])
        var voters = SeededGenerator(seed: seed, subsystem: "voter limit")
        variesVoterLimit =
            mayVaryVoters && nodes > ControlVoters.countDefault && voters.happens(permille: 600)
        // Otherwise few runs would have more members than voters.
        if variesVoterLimit, voters.happens(permille: 500) { founders = nodes }
        var visitors = SeededGenerator(seed: seed, subsystem: "clients besides")
        guard keyspaces > 0, visitors.happens(permille: 600) else { return }
        clients = visitors.between(1...4)
        watchers = visitors.between(1...2)
        clientPause = 50_000_000
        faultSeconds = min(faultSeconds, 30)
    }
}
