import MartletSimulation
import Testing

@Suite struct HotSpotModeTests {
    /// `make simulate MODE=hotspots` also runs the other scenarios, which take longer.
    @Test func hotLeadersAreSpreadAndComeToRest() {
        #expect(ClusterSimulation.run(SimulationOptions(hotspotsSeed: 0)).violation == nil)
    }
}
