import MartletNodeRuntime
import Testing

@testable import MartletNode

@Suite struct ReceiveBufferTests {
    private let budget = SharedBudget(limit: 2 * ReceiveBuffer.bytesMax)

    private func fill(_ buffer: inout ReceiveBuffer) {
        for _ in 0..<20 { _ = buffer.record(actualReadBytes: buffer.byteCount) }
    }

    @Test func buffersBeyondTheBudgetStaySmallUntilAConnectionCloses() {
        var buffers = (0..<3).map { _ in ReceiveBuffer(chargedTo: budget) }
        for index in buffers.indices { fill(&buffers[index]) }
        let (large, small) = (ReceiveBuffer.bytesMax, ReceiveBuffer.unchargedBytesMax)
        #expect(buffers.map(\.byteCount) == [large, large, small])

        buffers.removeFirst()
        fill(&buffers[1])
        #expect(buffers.map(\.byteCount) == [large, large])
    }

    @Test func smallRequestsAreNotCharged() {
        var buffer = ReceiveBuffer(chargedTo: budget)
        for _ in 0..<20 { _ = buffer.record(actualReadBytes: 3_000) }
        withExtendedLifetime(buffer) { #expect(budget.used == 0) }
    }
}
