import MartletEtcdWire
import MartletModel
import MartletNodeRuntime
import Testing

@testable import MartletEtcdFront

/// What all clients of a node may hold together, whatever each may alone.
@Suite struct SharedLimitsTests {
    private func node(requestBudgetBytes: Int) -> Node {
        var settings = EtcdFrontSettings()
        settings.requestBudgetBytes = requestBudgetBytes
        return Node(settings: settings)
    }

    @Test func partsOfRequestsAreBoundedOverAllConnections() throws {
        let node = node(requestBudgetBytes: 1_000)
        // The beginning of a message of a thousand bytes.
        let part = ByteSlice([0, 0, 0, 3, 232] + [UInt8](repeating: 1, count: 600))
        let first = try TestClient(node)
        let held = first.open(.put)
        first.http.sendBody(held, part, endStream: false)
        try first.exchange()
        #expect(node.front.connections.requestBytes == part.count)
        let second = try TestClient(node)
        let refused = second.open(.put)
        second.http.sendBody(refused, part, endStream: false)
        try second.exchange()
        #expect(second.reply(refused).message == "etcdserver: too many requests")
        #expect(node.front.connections.requestBytes == part.count)
        try first.close()
        #expect(node.front.connections.requestBytes == 0)
    }

    @Test func bodiesOfCallsInJSONAreCountedAsWell() throws {
        let node = node(requestBudgetBytes: 6)
        let head = "POST /v3/kv/put HTTP/1.1\r\nHost: h\r\nContent-Length: 500\r\n\r\n"
        let client = try RawClient(node)
        #expect(try client.ask(head + "{\"key\"").isEmpty)
        #expect(node.front.connections.requestBytes == 6)
        #expect(try client.ask(":").hasPrefix("HTTP/1.1 429"))
        #expect(!client.isConnected)
        #expect(node.front.connections.requestBytes == 0)
    }

    @Test func answersThatWaitAreCountedUntilTheirConnectionIsGone() throws {
        let node = Node()
        let client = try TestClient(node)
        let value = ByteSlice([UInt8](repeating: 1, count: 500_000))
        let _: PutResponse = try client.call(.put, PutRequest(key: "a", value: value))
        var small = HTTP2Settings()
        small.streamWindowBytes = 65_535
        let slow = try TestClient(node, own: small)
        slow.http.finishRequest(slow.open(.range), RangeRequest(key: "a").encoded)
        // It never reads, and so never widens its window.
        try slow.send(slow.http.takeOutput())
        node.turn()
        #expect(node.front.connections.responses.localBytes > 100_000)
        try slow.close()
        #expect(node.front.connections.responses.localBytes == 0)
    }
}
