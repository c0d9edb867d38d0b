internal import ArgumentParser
internal import MartletSimulation

/// Runs seeds of the cluster simulation, and says which failed.
///
///     Simulator --seeds 1000              fresh seeds from 1 on, each twice
///     Simulator --seed 42 --verbose       one seed, with its story
///     Simulator --minutes 20              as many seeds as fit
///     Simulator --core                    many nodes, no clients: elections, journals and disks
///     Simulator --streams                 with topics, coordinators and Kafka's clients
///     Simulator --access                  with users, whose clients must log in
///     Simulator --seeds 100 --traces      the hash of each seed's trace, for `make verify STEPS=determinism`
///     Simulator --mutants                 the table of mutants (the build of `make mutants`)
@main
struct Simulator: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Runs Martlet's cluster in simulation, seed by seed."
    )

    @Option(help: "The first seed.")
    var seed: UInt64 = 1

    @Option(help: "How many seeds, counting up.")
    var seeds: UInt64?

    @Option(help: "For how many minutes, if the number of seeds is not given.")
    var minutes: Double?

    @Flag(help: "Tell the story of each run.")
    var verbose = false

    @Flag(help: "Simulate the core alone: no clients, no watchers, more nodes.")
    var core = false

    @Flag(help: "The core alone, with changes of who belongs to the cluster.")
    var membership = false

    @Flag(help: "With topics, coordinators and Kafka's clients.")
    var streams = false

    @Flag(help: "With topics that are tiered to a faulty object store.")
    var tiering = false

    @Flag(help: "With a share group and its dead-letter topic.")
    var queues = false

    @Flag(help: "With topics, damage in the flushed files of all nodes, and one node lost.")
    var damage = false

    @Flag(help: "With users of a keyspace, whose clients must log in.")
    var access = false

    @Flag(help: "Without faults and under load: leases must expire on time.")
    var leases = false

    @Flag(help: "With Lock and Campaign calls that are abandoned and retried on other nodes.")
    var locks = false

    @Flag(help: "With topics, while nodes are replaced in overlapping steps over slow transfers.")
    var replacements = false

    @Flag(help: "With topics, node replacements and authentication on both ports.")
    var combined = false

    @Flag(help: "With up to 15 nodes that join, leave, are drained and lose racks.")
    var placement = false

    @Flag(help: "With tenants whose access changes while they use both ports.")
    var tenants = false

    @Flag(help: "With topics, on encrypted disks whose keys are rotated.")
    var encryption = false

    @Flag(help: "With the cache's partitions moving between nodes.")
    var cache = false

    @Flag(help: "Measure the placement planner on 100 nodes and 200,000 partitions instead.")
    var plannerBenchmark = false

    @Option(help: "The largest number of shards on a node.")
    var shards: Int?

    @Option(help: "Run each so-manieth seed twice, to check that it replays; 0: none.")
    var twice: UInt64 = 1

    @Flag(help: "Run each seed once: the same as --twice 0.")
    var once = false

    @Option(help: "How many seeds at once; as many as processors if not given.")
    var jobs: Int?

    @Option(help: "Plant the mutant of this number.")
    var mutant: Int?

    @Flag(help: "Run what --mutant would, but do not plant it.")
    var control = false

    @Flag(help: "Plant every mutant in turn, or that of --mutant, and print how soon it is found.")
    var mutants = false

    @Flag(help: "Print only each seed and the hash of its trace; each is run once.")
    var traces = false

    mutating func run() async throws {
        if plannerBenchmark { return PlannerBenchmark.run() }
        var campaign = Campaign()
        campaign.isVerbose = verbose
        campaign.repeatEvery = once ? 0 : twice
        if let jobs { campaign.jobs = max(1, jobs) }
        if core { campaign.options = { SimulationOptions(coreSeed: $0) } }
        if membership { campaign.options = { SimulationOptions(membershipSeed: $0) } }
        if streams { campaign.options = { SimulationOptions(streamsSeed: $0) } }
        if queues { campaign.options = { SimulationOptions(queuesSeed: $0) } }
        if damage { campaign.options = { SimulationOptions(damageSeed: $0) } }
        if tiering { campaign.options = { SimulationOptions(tieringSeed: $0) } }
        if access { campaign.options = { SimulationOptions(accessSeed: $0) } }
        if tenants { campaign.options = { SimulationOptions(tenantsSeed: $0) } }
        if encryption { campaign.options = { SimulationOptions(encryptionSeed: $0) } }
        if cache { campaign.options = { SimulationOptions(cacheSeed: $0) } }
        if locks { campaign.options = { SimulationOptions(locksSeed: $0) } }
        if leases { campaign.options = { SimulationOptions(leaseSeed: $0) } }
        if replacements { campaign.options = { SimulationOptions(replacementSeed: $0) } }
        if combined { campaign.options = { SimulationOptions(combinedSeed: $0) } }
        if placement { campaign.options = { SimulationOptions(placementSeed: $0) } }
        guard !mutants, mutant == nil else {
            throw ValidationError(
                "This build has no mutants: use the one that `make mutants` builds."
            )
        }
        if let shards {
            guard shards > 0 else { throw ValidationError("--shards must be at least 1.") }
            campaign.options = { [options = campaign.options] seed in
                var options = options(seed)
                options.shardsMax = shards
                return options
            }
        }
        if traces { return campaign.printTraces(from: seed, count: seeds ?? 1) }
        let count = seeds ?? (minutes == nil ? 1 : nil)
        let (tally, cost) = await campaign.run(from: seed, count: count, minutes: minutes)
        print(tally.report(cost))
        if tally.failed > 0 { throw ExitCode.failure }
    }
}
