import MartletEtcdFront
import MartletEtcdWire
import MartletKeyspace
import MartletModel
import MartletNodeRuntime
import NIOCore
import NIOEmbedded
import Testing

/// Clients that shut down their sending side before they have read their responses.
@Suite struct HalfCloseTests {
    private func closeInput(_ client: TestClient, after bytes: [UInt8]) throws {
        try client.send(bytes)
        client.channel.shutDownInput()
        client.node.turn()
    }

    @Test func completeCallsAreAnsweredAndOpenEndedOnesCancelled() throws {
        let client = try TestClient(Node())
        let methods: [EtcdMethod] = [.put, .leaseKeepAlive, .watch, .range]
        let streams = methods.map { client.open($0) }
        client.http.finishRequest(streams[0], PutRequest(key: "a").encoded)
        client.http.sendMessage(streams[1], LeaseKeepAliveRequest(id: 7).encoded)
        try closeInput(client, after: client.http.takeOutput())
        try client.exchange()
        let replies = streams.map { client.reply($0) }
        #expect(replies.map(\.status) == [.ok, .ok, .cancelled, .internalError])
        #expect(replies.map(\.messages.count) == [1, 1, 0, 0])
        #expect(client.node.front.connectionCount == 0)
    }

    @Test func aWaiterLeavesTheLockQueue() throws {
        let holder = try TestClient(Node())
        holder.node.grant(LeaseGrantRequest(ttl: 60, id: 1))
        holder.node.grant(LeaseGrantRequest(ttl: 60, id: 2))
        _ = try holder.call(.lock, LockRequest(name: "l", lease: 1))
        let waiter = try TestClient(holder.node)
        _ = try waiter.call(.lock, LockRequest(name: "l", lease: 2))
        #expect(holder.node.keyspace?.keyCount == 2)
        try closeInput(waiter, after: [])
        #expect(holder.node.keyspace?.keyCount == 1)
        #expect(!waiter.isConnected)
    }

    @Test func aResponseStalledByFlowControlTimesOut() throws {
        var settings = HTTP2Settings()
        settings.streamWindowBytes = 65_535
        let client = try TestClient(Node(), own: settings)
        _ = try client.call(
            .put,
            PutRequest(key: "a", value: ByteSlice(String(repeating: "v", count: 100_000)))
        )
        client.http.finishRequest(client.open(.range), RangeRequest(key: "a").encoded)
        try closeInput(client, after: client.http.takeOutput())
        #expect(client.isConnected)
        client.node.pass(milliseconds: 31_000)
        #expect(!client.isConnected)
    }

    @Test(arguments: [
        ("", "\"reason\":\"\"}"),
        ("GET /hea", "400 Bad Request\n"),
        (
            "POST /v3/kv/put HTTP/1.0\r\nContent-Length: 15\r\n\r\n{\"key\":\"YQ==\"}",
            "400 Bad Request\n"
        ),
        ("POST /v3/watch HTTP/1.1\r\nHost: h\r\n\r\n", "context canceled\",\"details\":[]}"),
    ])
    func pipelinedRequestsAreAnsweredBeforeTheClose(_ last: String, _ ending: String) throws {
        let client = try RawClient(Node())
        try client.send(Array("GET /health HTTP/1.1\r\nHost: h\r\n\r\n\(last)".utf8))
        client.channel.pipeline.fireUserInboundEventTriggered(ChannelEvent.inputClosed)
        client.node.turn()
        let text = try client.takeText()
        #expect(text.hasPrefix("HTTP/1.1 200") && text.hasSuffix(ending), "\(text)")
        #expect(client.node.keyspace?.keyCount == 0)
        #expect(!client.isConnected)
    }
}
