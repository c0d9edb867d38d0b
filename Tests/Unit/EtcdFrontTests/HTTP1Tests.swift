import MartletEtcdFront
import NIOCore
import NIOEmbedded
import Testing

@Suite struct HTTP1Tests {
    /// Sends text as a client's first bytes, and gives what comes back.
    private func ask(_ text: String, _ node: Node = Node()) throws -> String {
        let client = try RawClient(node)
        try client.send(Array(text.utf8))
        node.turn()
        return try client.takeText()
    }

    private func get(_ path: String, _ node: Node = Node()) throws -> String {
        try ask("GET \(path) HTTP/1.1\r\nHost: localhost\r\n\r\n", node)
    }

    private func body(_ answer: String) -> String {
        answer.split(separator: "\r\n\r\n", maxSplits: 1).last.map(String.init) ?? ""
    }

    @Test func theVersionIsEtcds() throws {
        let answer = try get("/version")
        #expect(answer.hasPrefix("HTTP/1.1 200 OK\r\n"))
        #expect(
            body(answer) == "{\"etcdserver\":\"3.6.6\",\"etcdcluster\":\"3.6.0\","
                + "\"storage\":\"3.6.0\"}"
        )
    }

    @Test(arguments: ["/health", "/health?serializable=true"])
    func aHealthyNodeSaysSo(_ path: String) throws {
        let answer = try get(path)
        #expect(answer.hasPrefix("HTTP/1.1 200 OK\r\n"))
        #expect(body(answer) == "{\"health\":\"true\",\"reason\":\"\"}")
    }

    @Test func aNodeWithoutALeaderIsNotReadyButAlive() throws {
        let node = Node(isAlone: false)
        let health = try get("/health", node)
        #expect(health.hasPrefix("HTTP/1.1 503"))
        #expect(body(health) == "{\"health\":\"false\",\"reason\":\"RAFT NO LEADER\"}\n")
        #expect(try get("/health?serializable=true", node).hasPrefix("HTTP/1.1 200"))
        #expect(try get("/readyz?exclude=linearizable%5Fread", node).hasPrefix("HTTP/1.1 200"))
        let single = try get("/readyz/linearizable_read?exclude=linearizable_read", node)
        #expect(single.hasPrefix("HTTP/1.1 503"))
        let ready = try get("/readyz", node)
        #expect(ready.hasPrefix("HTTP/1.1 503"))
        #expect(body(ready).contains("[-]linearizable_read failed: etcdserver: no leader\n"))
        #expect(body(try get("/livez", node)) == "ok\n")
    }

    @Test func probesListTheirChecksWhenAsked() throws {
        #expect(body(try get("/readyz")) == "ok\n")
        #expect(
            body(try get("/readyz?verbose&exclude=data_corruption&exclude=unknown"))
                == "[+]serializable_read ok\n"
                + "[+]linearizable_read ok\n[+]non_learner ok\nok\n"
        )
        #expect(body(try get("/readyz/linearizable_read")) == "ok\n")
    }

    @Test func aLearnerIsAliveButNotReady() throws {
        let node = Node()
        node.becomeLearner()
        #expect(try get("/livez", node).hasPrefix("HTTP/1.1 200"))
        #expect(try get("/readyz", node).hasPrefix("HTTP/1.1 503"))
        #expect(
            body(try get("/readyz/non_learner", node))
                == "[-]non_learner failed: not supported for learner\n\n"
        )
        let metrics = try get("/metrics", node)
        #expect(metrics.contains(#"healthcheck{name="serializable_read",type="livez"} 1"#))
        #expect(metrics.contains(#"_total{name="non_learner",status="error",type="readyz"} 2"#))
    }

    @Test func whatIsNotServedIsNotFound() throws {
        #expect(try get("/").hasPrefix("HTTP/1.1 404"))
        #expect(try get("/readyz/nonsense").hasPrefix("HTTP/1.1 404"))
        #expect(
            try ask("POST /health HTTP/1.1\r\nHost: h\r\nContent-Length: 0\r\n\r\n")
                .hasPrefix("HTTP/1.1 405")
        )
    }

    @Test func severalRequestsAreAnsweredInOrder() throws {
        let one = "GET /health HTTP/1.1\r\nHost: h\r\n\r\nGET /version HTTP/1.1\r\nHost: h\r\n\r\n"
        let node = Node()
        let client = try RawClient(node)
        for byte in Array(one.utf8) { try client.send([byte]) }
        node.turn()
        let answers = try client.takeText()
        let health = try #require(answers.firstRange(of: "\"health\""))
        let version = try #require(answers.firstRange(of: "\"etcdserver\""))
        #expect(health.lowerBound < version.lowerBound)
        #expect(client.isConnected)
    }

    @Test func whoSendsNonsenseIsToldAndLeft() throws {
        #expect(try ask("nonsense\r\n\r\n").hasPrefix("HTTP/1.1 400"))
        let long = "GET / HTTP/1.1\r\nHost: h\r\nCookie: " + String(repeating: "x", count: 20_000)
        #expect(try ask(long).hasPrefix("HTTP/1.1 431"))
    }

    @Test(arguments: [
        ("GET /readyz HTTP/1.1\r\n\r\n", "HTTP/1.1 400"),
        ("GET /readyz HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n", "HTTP/1.1 400"),
        ("GET /readyz HTTP/1.0\r\nHost: a\r\nHost: a\r\n\r\n", "HTTP/1.1 400"),
        ("GET /readyz HTTP/1.1\r\nHost:\r\n\r\n", "HTTP/1.1 200"),
        ("GET /readyz HTTP/1.0\r\n\r\n", "HTTP/1.1 200"),
    ])
    func aRequestNamesItsHostOnce(_ request: String, _ answer: String) throws {
        #expect(try ask(request).hasPrefix(answer))
    }

    @Test(arguments: ["", "PRI * "])
    func aConnectionThatRevealsNoProtocolIsClosed(_ text: String) throws {
        let client = try RawClient(Node())
        #expect(try client.ask(text).isEmpty)
        client.channel.embeddedEventLoop.advanceTime(by: .seconds(29))
        #expect(client.isConnected)
        client.channel.embeddedEventLoop.advanceTime(by: .seconds(2))
        #expect(!client.isConnected)
    }

    @Test func thePrefaceSelectsHTTP2HoweverItIsSplit() throws {
        let client = try RawClient(Node())
        for byte in "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".utf8 { try client.send([byte]) }
        let settingsFrameType: UInt8 = 4
        #expect(Array(try client.takeText().utf8.prefix(4)) == [0, 0, 18, settingsFrameType])
        client.channel.embeddedEventLoop.advanceTime(by: .seconds(31))
        #expect(client.isConnected)
    }

    @Test func bareLineFeedsEndLines() throws {
        #expect(try ask("GET /readyz HTTP/1.0\nHost: h\n\n").hasSuffix("\r\n\r\nok\n"))
    }

    @Test func anUpgradeIsDeclinedAndEndsTheConnection() throws {
        let client = try RawClient(Node())
        let upgrade = "Connection: Upgrade\r\nUpgrade: h2c\r\nContent-Length: 14"
        let answer = try client.ask(
            "POST /v3/kv/put HTTP/1.1\r\nHost: h\r\n\(upgrade)\r\n\r\n{\"key\":\"YQ==\"}"
        )
        #expect(answer.hasPrefix("HTTP/1.1 200") && answer.contains("Connection: close\r\n"))
        #expect(!client.isConnected)
    }

    @Test func whitespaceCountsAgainstTheHeadLimit() throws {
        let padding = String(repeating: " ", count: 20_000)
        #expect(try ask("GET / HTTP/1.1\r\nHost:" + padding).hasPrefix("HTTP/1.1 431"))
    }

    @Test func aHeadRequestGetsNoBody() throws {
        let answer = try ask("HEAD /livez HTTP/1.1\r\nHost: h\r\n\r\n")
        #expect(answer.hasSuffix("Content-Length: 3\r\n\r\n"))
    }

    @Test func whoLeavesARequestUnfinishedLosesItsPlace() throws {
        let node = Node()
        let client = try RawClient(node)
        try client.send(
            Array("POST /v3/kv/put HTTP/1.1\r\nHost: h\r\nContent-Length: 9\r\n\r\n{".utf8)
        )
        node.pass(milliseconds: 119_000)
        #expect(client.isConnected)
        node.pass(milliseconds: 2_000)
        #expect(!client.isConnected)
    }
}
