public import ArgumentParser
public import MartletSimulation

extension SimulationMode: EnumerableFlag {
    public static func help(for mode: Self) -> ArgumentHelp? { ArgumentHelp(mode.summary) }
}
