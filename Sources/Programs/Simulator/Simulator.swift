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

    @Flag var mode = SimulationMode.keys

    @Flag(help: "Print the names of the modes instead.")
    var listModes = false

    @Flag(help: "Measure the placement planner on 100 nodes and 200,000 partitions instead.")
    var plannerBenchmark = false

    @OptionGroup var scale: ScaleArguments

    @Option(help: "The largest number of shards on a node.")
    var shards: Int?

    @Flag(inversion: .prefixedNo, help: "Use value files and a tiny cache; half of the seeds do.")
    var valueFiles: Bool?

    @Flag(inversion: .prefixedNo, help: "Run erasure passes; a quarter of the seeds do.")
    var erasure: Bool?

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
        if listModes {
            return print(SimulationMode.allCases.map(\.rawValue).joined(separator: "\n"))
        }
        if plannerBenchmark { return PlannerBenchmark.run() }
        var campaign = Campaign()
        campaign.isVerbose = verbose
        campaign.repeatEvery = once ? 0 : twice
        if let jobs { campaign.jobs = max(1, jobs) }
        campaign.options = { [mode, valueFiles, erasure] in
            mode.options(seed: $0, usesValueFiles: valueFiles, erases: erasure)
        }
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
        try scale.apply(to: &campaign)
        if traces { return campaign.printTraces(from: seed, count: seeds ?? 1) }
        let count = seeds ?? (minutes == nil ? 1 : nil)
        let (tally, cost) = await campaign.run(from: seed, count: count, minutes: minutes)
        print(tally.report(cost))
        if tally.failed > 0 { throw ExitCode.failure }
    }
}
