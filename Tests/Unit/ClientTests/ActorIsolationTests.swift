import MartletCheckers
import Testing

@Suite struct ActorIsolationTests {
    private actor Caller {
        func catches() async -> Bool {
            let isCaught = (try? await ConcurrentFailure.raise()) == nil
            preconditionIsolated()
            return isCaught
        }
    }

    /// Traps without the manifest's `keepsExecutorHops`.
    @Test func anActorIsIsolatedAfterACallThrows() async {
        #expect(await Caller().catches())
    }
}
