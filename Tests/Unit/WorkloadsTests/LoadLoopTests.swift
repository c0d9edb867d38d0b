import Testing

@testable import MartletWorkloads

struct LoadLoopTests {
    private static let second: UInt64 = 1_000_000_000

    private func drain(_ loop: inout LoadLoop, at now: UInt64) -> [RequestMix.Request] {
        var requests: [RequestMix.Request] = []
        while loop.isDue(at: now) { requests.append(loop.take(at: now)) }
        return requests
    }

    @Test func sharesTakeTurnsAtTheCountTheTimesAndTheKeys() {
        var workload = Workload(count: 7, rate: 2, isEvenlySpaced: true, weights: [.put: 1])
        workload.keys = .init(count: 5, distribution: .sequential)
        let shares = (0..<3).map { index in
            var loop = LoadLoop(workload, share: .init(index: index, count: 3), start: 100)
            return drain(&loop, at: .max - 1)
        }
        #expect(shares.map { $0.map(\.item) } == [[0, 3, 1], [1, 4], [2, 0]])
        let times: [UInt64] = (0..<7).map { 100 + $0 * Self.second / 2 }
        #expect(shares.joined().map(\.intended).sorted() == times)
    }

    @Test func anOpenLoopSendsNothingEarlyAndDropsNothingLate() {
        let workload = Workload(seconds: 5, rate: 2, isEvenlySpaced: true, weights: [.put: 1])
        var loop = LoadLoop(workload, start: 0)
        #expect(drain(&loop, at: Self.second).count == 3)
        #expect(!loop.isOver(at: 60 * Self.second))
        #expect(drain(&loop, at: 60 * Self.second).count == 7)
        #expect(loop.isOver(at: 60 * Self.second))
    }

    @Test func aClosedLoopIsDueUntilItsEnd() {
        var loop = LoadLoop(Workload(seconds: 1, weights: [.put: 1]), start: 0)
        let request = loop.take(at: 5)
        #expect(request.intended == 5)
        #expect(loop.isDue(at: Self.second - 1) && !loop.isDue(at: Self.second))
    }

    @Test(
        arguments: [
            (Workload(count: 9), 8), (Workload(seconds: 5), 0),
            (Workload(seconds: 5, rate: 2, isEvenlySpaced: true), 9),
        ]
    )
    func anAbandonedLoopCountsWhatItNeverStarted(workload: Workload, unsent: Int) {
        var workload = workload
        workload.weights = [.put: 1]
        var loop = LoadLoop(workload, start: 0)
        _ = loop.take(at: 0)
        let counts = [loop.abandon(at: 1), loop.abandon(at: 1)]
        #expect(counts == [unsent, 0])
        #expect(loop.isOver(at: 1))
    }

    @Test func randomKeysAreTheSameForASeedAndStayInTheirSpace() {
        let workload = Workload(count: 4_000, weights: [.get: 1], keys: .init(count: 250))
        let keys = [0, 0, 1].map { index in
            var loop = LoadLoop(workload, share: .init(index: index, count: 2), start: 0)
            return drain(&loop, at: 0).map(\.item)
        }
        #expect(keys[0] == keys[1] && keys[0] != keys[2])
        #expect(Set(keys[0]).count > 240 && Set(keys[0]).isSubset(of: 0..<250))
    }
}
