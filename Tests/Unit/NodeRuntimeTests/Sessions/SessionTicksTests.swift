import Testing

@testable import MartletNodeRuntime

@Suite struct SessionTicksTests {
    private func table(of count: Int) -> SessionTable<Int> {
        var table = SessionTable<Int>(capacity: count)
        for number in 0..<count { _ = table.insert(number) }
        return table
    }

    @Test func aFewSessionsGetEveryTickOnce() {
        var table = table(of: 4)
        table.requestTick(for: 3)
        table.requestTick(for: 1)
        table.remove(1)
        let ticks = [table.takeDue(), table.takeDue()]
        #expect(ticks == [[0, 2, 3], [0, 2, 3]])
    }

    @Test(arguments: [257, 5_120, 10_001]) func idleSessionsTakeTurns(count: Int) {
        var table = table(of: count)
        var ticked: Set<Int> = []
        for _ in 0..<SessionTicks.periodTicks {
            table.requestTick(for: 7)
            let due = table.takeDue()
            #expect(due.contains(7) && due.count <= 502)
            ticked.formUnion(due)
        }
        #expect(ticked.count == count)
    }
}
