import MartletSimulation
import Testing

@Suite struct HotSpotModeTests {
    /// Consecutive seeds take the scenarios in turn.
    @Test(arguments: UInt64(0)..<4)
    func onlyAHeavySkewMovesPartitionsAndTheyComeToRest(seed: UInt64) {
        #expect(ClusterSimulation.run(SimulationOptions(hotspotsSeed: seed)).violation == nil)
    }
}
