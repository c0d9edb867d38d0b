internal import ArgumentParser
internal import Glibc
internal import MartletSimulation

/// The arguments for runs that have many groups, or behave as if they had.
struct ScaleArguments: ParsableArguments {
    @Option(
        name: .customLong("set"),
        parsing: .upToNextOption,
        help: ArgumentHelp(
            "Change sizes, costs and bounds of --scale or --saturation.",
            discussion: ScaleOptions.settingNames.joined(separator: ", "),
            valueName: "name=value"
        )
    )
    var settings: [String] = []

    @Flag(help: "Print the figures of each step of --scale or --saturation.")
    var figures = false

    @Option(help: "Pace the elections of shards with more groups than this, in any mode.")
    var electionsInFlight: Int?

    func apply(to campaign: inout Campaign) throws {
        if let count = electionsInFlight {
            guard count > 0 else {
                throw ValidationError("--elections-in-flight must be at least 1.")
            }
            campaign.options = { [options = campaign.options] seed in
                var options = options(seed)
                options.limitElections(to: count)
                return options
            }
        }
        guard figures || !settings.isEmpty else { return }
        guard var sample = campaign.options(1).scale else {
            throw ValidationError("--set and --figures need --scale or --saturation.")
        }
        for setting in settings { try sample.set(setting) }
        campaign.options = { [options = campaign.options, settings, figures] seed in
            var options = options(seed)
            guard var scale = options.scale else { return options }
            for setting in settings { try? scale.set(setting) }
            if figures {
                scale.report = { line in
                    print(line)
                    fflush(nil)
                }
            }
            options.resize(to: scale)
            return options
        }
    }
}
