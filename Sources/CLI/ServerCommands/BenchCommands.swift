package import ArgumentParser

/// The commands that measure a cluster or plan its capacity.
package enum BenchCommands {
    package static let bench: any ParsableCommand.Type = Bench.self
    package static let plan: any ParsableCommand.Type = Plan.self
}
