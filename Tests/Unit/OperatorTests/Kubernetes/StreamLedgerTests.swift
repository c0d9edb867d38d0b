import Testing

@testable import MartletOperator

@Suite struct StreamLedgerTests {
    private typealias Ledger = StreamLedger<Int>

    private var ledger = Ledger()
    private var connectionCount = 0

    private mutating func open(isAnswered: Bool = true) -> Ledger.Slot {
        var count = connectionCount
        var slot = ledger.open {
            count += 1
            return count
        }
        connectionCount = count
        if isAnswered { ledger.noteAnswer(to: &slot) }
        return slot
    }

    @Test mutating func watchesFillConnectionsInTurnAndReuseThem() {
        let slots = (0..<900).map { _ in open() }
        #expect(slots.map(\.connection) == (0..<900).map { 1 + $0 / Ledger.streamsMax })
        for slot in slots {
            ledger.close(slot, hasFailed: false)
            let next = open()
            #expect(next.connection == slot.connection)
        }
    }

    @Test mutating func aConnectionTakesNoMoreThanItsServerAnswers() {
        let served = (0..<10).map { _ in open() }
        let waiting = open(isAnswered: false)
        ledger.close(waiting, hasFailed: true)
        let moved = open()
        ledger.close(served[0], hasFailed: false)
        let renewed = open()
        #expect([moved.connection, renewed.connection] == [2, 1])
    }

    @Test mutating func aSilentConnectionIsReplaced() {
        let (first, second) = (open(isAnswered: false), open(isAnswered: false))
        ledger.close(first, hasFailed: true)
        _ = open()
        ledger.close(second, hasFailed: true)
        #expect(ledger.connections == [2])
    }
}
