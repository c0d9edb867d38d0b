internal import MartletResilience
internal import Synchronization

/// Lets one call per interval through while nodes report that they have no leader.
///
/// The others wait, so an election costs no retry budget and adds no load. They do not queue, because
/// the head of a queue is always the call whose deadline is about to pass.
final class LeaderlessGate: Sendable {
    private static let interval = Duration.milliseconds(100)

    private let clock: ResilienceClock

    /// When the next call may pass; nil while the gate is open.
    private let nextProbe = Mutex<Duration?>(nil)

    init(clock: ResilienceClock) { self.clock = clock }

    func open() { nextProbe.withLock { $0 = nil } }

    func close() { nextProbe.withLock { $0 = $0 ?? clock.now } }

    /// Returns when the gate is open or this call is the interval's probe.
    func pass() async throws {
        while !admitsCall() { try await clock.sleep(for: Self.interval) }
    }

    private func admitsCall() -> Bool {
        nextProbe.withLock { next in
            guard let due = next else { return true }
            let now = clock.now
            guard now >= due else { return false }
            next = now + Self.interval
            return true
        }
    }
}
