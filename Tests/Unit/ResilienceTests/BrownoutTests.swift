import MartletResilience
import Testing

/// The load that the default pipeline puts on a server that fails for 30 s.
struct BrownoutTests {
    enum Fault: CaseIterable {
        case rejectAll
        case rejectHalf
        case stall
    }

    private static let brownout = Duration.seconds(10)..<Duration.seconds(40)

    /// Makes calls at a constant rate, and returns the requests per call during the brownout.
    private static func amplification(
        of resilience: Resilience,
        fault: Fault,
        rate: Int,
        time: VirtualTime
    ) async throws -> Double {
        let requests = Shared(0)
        let serve: @Sendable (CallContext) async throws -> Void = { _ in
            guard brownout.contains(time.now) else { return }
            requests.update { $0 += 1 }
            switch fault {
            case .rejectAll: throw Failure.rejected
            case .rejectHalf: if time.draw(0...1) == 0 { throw Failure.rejected }
            case .stall: try await time.stall()
            }
        }
        try await concurrently(42 * rate) { index in
            try await time.pass(.seconds(index) / rate)
            let isAfterBrownout = time.now >= brownout.upperBound
            let succeeded = (try? await resilience.run(.idempotent, serve)) != nil
            if isAfterBrownout { #expect(succeeded) }
        }
        return Double(requests.value) / Double(30 * rate)
    }

    @Test(arguments: Fault.allCases, [10, 23, TestSize.scaled(250)])
    func retriesAddAtMostAFifth(fault: Fault, rate: Int) async throws {
        try await VirtualTime.run { time in
            let resilience = Resilience.standard(environment: time.environment)
            let factor = try await Self.amplification(
                of: resilience,
                fault: fault,
                rate: rate,
                time: time
            )
            #expect(factor > 1 && factor <= 1.2)
        }
    }

    @Test func withoutTheBudgetTheLoadMultiplies() async throws {
        try await VirtualTime.run { time in
            let resilience = time.pipeline { Retry(budget: nil) }
            let factor = try await Self.amplification(
                of: resilience,
                fault: .rejectAll,
                rate: 10,
                time: time
            )
            #expect(factor > 5)
        }
    }

    @Test func everyCallSurvivesAnOutageInWhichNothingIsSent() async throws {
        try await VirtualTime.run { time in
            let resilience = Resilience.standard(environment: time.environment)
            try await concurrently(100) { _ in
                try await resilience.run { _ in if time.now < .seconds(3) { throw Failure.notSent }
                }
            }
            #expect(!time.events.contains("budget_exhausted"))
        }
    }
}
