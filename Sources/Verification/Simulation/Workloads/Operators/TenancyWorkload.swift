internal import MartletController
internal import MartletGroups
internal import MartletModel

/// Changes ACLs and rate quotas while clients run, so that requests are delayed and rejected amid the faults.
///
/// The other workloads check that this loses and reorders nothing, and `ConvergenceCheck` that every shard
/// ends with the same rules. The ACLs name a topic that no client uses.
final class TenancyWorkload: SimulationComponent, Workload {
    let context: SimulationContext
    private let cluster: Cluster
    private var random: SeededGenerator

    init(_ cluster: Cluster) {
        context = cluster.context
        self.cluster = cluster
        random = SeededGenerator(seed: context.options.seed, subsystem: "tenancy")
    }

    func start() {
        if options.tenancyPause > 0 { schedule(after: 1_000_000_000) { self.operate() } }
    }

    func assistRecovery() {
        guard cluster.leaderMetadata?.tenancy.defaultTenant.quotas.isEmpty == false else { return }
        propose(.quotasSet(.default, user: nil, Quotas(), removed: QuotaKind.allCases))
    }

    private func operate() {
        guard isFaulty else { return }
        schedule(after: random.heavyTailed(options.tenancyPause)) { self.operate() }
        let principal = ACLBinding.principal(of: random.pick(["ann", "bob"]))
        switch random.below(5) {
        case 0:
            let acl = ACLBinding(
                .topic,
                "unused",
                principal: principal,
                operation: random.pick(ACLOperation.allCases)
            )
            propose(.aclsCreated(.default, [acl]))
        case 1: propose(.aclsDeleted(.default, [ACLFilter(principal: principal)]))
        case 2:
            var quotas = Quotas()
            quotas[.requestsPerSecond] = random.pick([20, 200])
            quotas[random.pick([.writeBytesPerSecond, .readBytesPerSecond])] = random.pick([
                5_000, 50_000,
            ])
            propose(.quotasSet(.default, user: nil, quotas, removed: []))
        case _: assistRecovery()
        }
    }

    private func propose(_ change: TenancyChange) { cluster.propose(.tenancyChanged(change)) }
}
