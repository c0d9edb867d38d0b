import Testing

@testable import MartletStreams

/// What holds whatever clients, nodes and the log do.
@Suite struct CoordinatorModelTests {
    @Test(arguments: [2, 5, 9])
    func groupsKeepTheirPromises(clients: Int) {
        var counts = GroupModel.Counts()
        for seed in TestSize.seeds(40) {
            var model = GroupModel(seed: seed, clients: clients)
            model.rage(steps: 1_500)
            #expect(model.violations == [], "seed \(seed)")
            model.calm()
            #expect(model.violations == [], "seed \(seed)")
            counts.generations += model.counts.generations
            counts.commits += model.counts.commits
            counts.refusedCommits += model.counts.refusedCommits
            counts.leaders += model.counts.leaders
        }
        #expect(counts.generations > TestSize.scaled(250))
        #expect(counts.commits > TestSize.scaled(100))
        #expect(counts.refusedCommits > TestSize.scaled(40))
        #expect(counts.leaders > TestSize.scaled(80))
    }
}

@Suite struct TransactionModelTests {
    @Test func transactionsAreAtomic() {
        var committed = 0
        var aborted = 0
        for seed in TestSize.seeds(100) {
            var model = TransactionModel(seed: seed)
            model.rage(steps: 1_500)
            model.calm()
            #expect(model.violations == [], "seed \(seed)")
            committed += model.committed
            aborted += model.aborted
        }
        #expect(committed > TestSize.scaled(100))
        #expect(aborted > TestSize.scaled(500))
    }
}

@Suite struct ConsumerModelTests {
    @Test func noPartitionIsWithTwoMembers() {
        var handovers = 0
        for seed in TestSize.seeds(60) {
            var model = ConsumerModel(seed: seed)
            model.rage(steps: 2_000)
            #expect(model.violations == [], "seed \(seed)")
            model.calm()
            #expect(model.violations == [], "seed \(seed)")
            handovers += model.handovers
        }
        #expect(handovers > TestSize.scaled(500))
    }

    /// While clients are replaced by newer ones, and back.
    @Test func noPartitionIsWithTwoMembersOfEitherProtocol() {
        var handovers = 0
        for seed in TestSize.seeds(100) {
            var model = ConsumerModel(seed: seed, isMixed: true)
            model.rage(steps: 2_000)
            #expect(model.violations == [], "seed \(seed)")
            model.calm()
            #expect(model.violations == [], "seed \(seed)")
            handovers += model.handovers
        }
        #expect(handovers > TestSize.scaled(500))
    }
}

#if MARTLET_MUTANTS
/// The models find each planted bug, or they would not find ours.
@Suite struct MutantTests {
    private static let seeds: ClosedRange<UInt64> = 1...60

    @Test(arguments: CoordinatorMutant.ofGroups)
    func aBugOfGroupsIsFound(mutant: CoordinatorMutant) {
        let isFound = Self.seeds.contains { seed in
            var model = GroupModel(seed: seed, clients: 5) { $0.mutant = mutant }
            model.rage(steps: 1_500)
            model.calm()
            return !model.violations.isEmpty
        }
        #expect(isFound)
    }

    /// One of them takes a consumer that is heard and hears nothing, which `make mutants` has.
    @Test(arguments: CoordinatorMutant.ofConsumers.filter { $0 != .revocationNeedNotBeSaid })
    func aBugOfConsumersIsFound(mutant: CoordinatorMutant) {
        let isFound = Self.seeds.contains { seed in
            var model = ConsumerModel(seed: seed) { $0.mutant = mutant }
            model.rage(steps: 2_000)
            model.calm()
            return !model.violations.isEmpty
        }
        #expect(isFound)
    }

    /// The model commits no offsets; `make mutants` plants what concerns them.
    private static let ofTransactions = CoordinatorMutant.allCases.filter {
        !CoordinatorMutant.ofGroups.contains($0) && !CoordinatorMutant.ofConsumers.contains($0)
            && $0 != .pendingOffsetsAreIgnored
    }

    @Test(arguments: ofTransactions)
    func aBugOfTransactionsIsFound(mutant: CoordinatorMutant) {
        let isFound = Self.seeds.contains { seed in
            var model = TransactionModel(seed: seed) { $0.mutant = mutant }
            model.rage(steps: 1_500)
            model.calm()
            return !model.violations.isEmpty
        }
        #expect(isFound)
    }
}
#endif
