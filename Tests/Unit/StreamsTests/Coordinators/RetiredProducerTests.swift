import MartletModel
import Testing

@testable import MartletStreams

@Suite struct RetiredProducerTests {
    @Test(arguments: TransactionPhase.allCases)
    func theNextTransactionHasAnUnusedProducerID(phase: TransactionPhase) throws {
        var before = TransactionRecord(producer: ProducerID(7), timeout: 1_000)
        (before.version, before.epoch, before.phase) = (1, ProducerEpoch(3), phase)
        var state = CoordinatorState()
        state.apply(.takeProducers(count: 10), at: .zero)
        state.apply(.storeTransaction("id", before), at: .zero)
        state.retireProducers(ofCoordinator: 2, skipping: 100)

        let after = try #require(state.transaction("id"))
        let unused = ProducerID(2 * CoordinatorState.producerIDCount + 110)
        #expect(state.producersTaken == 111)
        #expect(after.phase == (phase == .ongoing ? .prepareAbort : phase))
        #expect(after.producer == (after.phase.isPreparing ? before.producer : unused))
        #expect(after.nextProducer == (after.phase.isPreparing ? unused : ProducerID.none))
    }
}
