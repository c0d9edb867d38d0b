import MartletEtcdWire
import MartletNodeRuntime
import Testing

@Suite struct BandwidthPingTests {
    @Test func anIdleConnectionAnswersGrpcGosPingLate() throws {
        let client = try TestClient(Node())
        try client.exchange()
        let payload: [UInt8] = [2, 4, 16, 16, 9, 14, 7, 7]
        try client.send([0, 0, 8, 6, 0, 0, 0, 0, 0] + payload)
        client.node.pass(milliseconds: 900)
        #expect(client.channel.takeOutput().isEmpty)
        client.node.pass(milliseconds: 200)
        #expect(client.channel.takeOutput() == [0, 0, 8, 6, 1, 0, 0, 0, 0] + payload)
    }
}
