internal import ArgumentParser

/// The Swift side of the SDK's benchmarks, which the scripts in `Tests/Performance` drive.
@main
struct SDKBenchmark: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "SDKBenchmark",
        abstract: "Generates load with the SDK and prints the results as JSON.",
        subcommands: [
            OverheadCommand.self, BrownoutCommand.self, ProduceCommand.self, ConsumeCommand.self,
            GroupMembersCommand.self, CallCommand.self,
        ]
    )
}
