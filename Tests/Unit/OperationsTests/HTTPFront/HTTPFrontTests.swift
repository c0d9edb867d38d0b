import Glibc
import MartletOperations
import NIOCore
import Testing

@Suite(.timeLimit(.minutes(1))) struct HTTPFrontTests {
    private static func request(_ line: String, _ headers: String...) -> String {
        ([line + " HTTP/1.1", "Host: h"] + headers + ["", ""]).joined(separator: "\r\n")
    }

    private static let get = request("GET /health")

    private func statuses(in output: String) -> [Int] {
        output.matches(of: /HTTP\/1\.1 (\d{3})/).compactMap { Int($0.1) }
    }

    @Test func pipelinedRequestsAreAnsweredInOrderAfterAHalfClose() async throws {
        let paths = [
            "/health?exclude=NOSPACE", "/livez", "/readyz/non_learner", "/version", "/metrics",
        ]
        let all = Array(repeating: paths, count: 40).flatMap { $0 }
        try await TestServer.run { server in
            let input = all.map { Self.request("GET \($0)") }.joined()
            let output = try await server.exchange(input, halfCloses: true)
            #expect(output.matches(of: /<GET h ([^>]*)>/).map { String($0.1) } == all)
        }
    }

    @Test func headHasTheLengthOfTheBodyThatItOmits() async throws {
        try await TestServer.run { server in
            let output = try await server.exchange(
                Self.request("HEAD /version", "Connection: close")
            )
            #expect(output.contains("Content-Length: \("<HEAD h /version>".count)\r\n"))
            #expect(output.hasSuffix("\r\n\r\n"))
        }
    }

    @Test(arguments: ["/", "/v3/kv/put", "/health/x", "/readyz/a/b"])
    func anUnknownPathIsNotFound(path: String) async throws {
        try await TestServer.run { server in
            let output = try await server.exchange(Self.request("GET \(path)"), halfCloses: true)
            #expect(statuses(in: output) == [404])
            #expect(output.hasSuffix("\r\n\r\n404 page not found\n"))
        }
    }

    @Test(arguments: [
        request("GET /health", "Connection: Close"), "GET /health HTTP/1.0\r\n\r\n",
        "GET /health HTTP/1.0\n\n", "GET /health HTTP/1.1\nHost: h\r\nConnection: close\n\n",
        request("GET /health", "Connection: Upgrade", "Upgrade: h2c"),
        request("POST /health", "Content-Length: 1000000000"),
        request("POST /health", "Transfer-Encoding: chunked") + "1\r\nx\r\n0\r\n\r\n",
    ])
    func theConnectionClosesAfterItsLastRequest(last: String) async throws {
        try await TestServer.run { server in
            let output = try await server.exchange(Self.get + last + Self.get)
            #expect(statuses(in: output) == [200, 200])
            #expect(output.ranges(of: "Connection: close").count == 1)
        }
    }

    /// The body looks like a request, and its line feeds must stay as they are.
    @Test func aSmallBodyLeavesTheConnectionOpen() async throws {
        let body = "GET /version HTTP/1.1\nHost: h\n\n"
        let post = Self.request("POST /health", "Content-Length: \(body.utf8.count)") + body
        try await TestServer.run { server in
            let output = try await server.exchange(post + post + Self.get, halfCloses: true)
            #expect(statuses(in: output) == [200, 200, 200])
            #expect(!output.contains("/version"))
        }
    }

    @Test func aResponseBeforeTheEndOfASmallBodyIsTheLast() async throws {
        try await TestServer.run { server in
            let input = Self.request("POST /health", "Content-Length: 9") + "part"
            let output = try await server.exchange(input)
            #expect(statuses(in: output) == [200])
            #expect(output.contains("Connection: close"))
        }
    }

    @Test(arguments: [
        ("nonsense\r\n\r\n", 400), ("GET /hea", 400), ("GET /health HTTP/1.1\r\n\r\n", 400),
        ("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", 400), (request("GET /health", "Host: other"), 400),
        (request("GET /health", "Content-Length: x"), 400),
        (request("POST /health", "Transfer-Encoding: gzip"), 501),
    ])
    func anInvalidRequestIsRejectedAfterTheOnesBeforeIt(input: String, status: Int) async throws {
        try await TestServer.run { server in
            let output = try await server.exchange(Self.get + input, halfCloses: true)
            #expect(statuses(in: output) == [200, status])
        }
    }

    @Test(arguments: [0, 3]) func continueFollowsEarlierResponses(earlier: Int) async throws {
        let expecting = Self.request("POST /health", "Content-Length: 9", "Expect: 100-Continue")
        try await TestServer.run { server in
            let output = try await server.exchange(
                String(repeating: Self.get, count: earlier) + expecting
            )
            #expect(statuses(in: output) == Array(repeating: 200, count: earlier) + [100, 200])
        }
    }

    @Test func anHTTP10ClientGetsNoContinue() async throws {
        try await TestServer.run { server in
            let output = try await server.exchange(
                "POST /health HTTP/1.0\r\nContent-Length: 9\r\nExpect: 100-continue\r\n\r\n"
            )
            #expect(statuses(in: output) == [200])
        }
    }

    /// The largest head is still being sent when it is rejected, and the client must see the status.
    @Test(arguments: [(16_000, 200), (17_000, 431), (8 << 20, 431)])
    func theHeadHasASizeLimit(cookieBytes: Int, status: Int) async throws {
        let cookie = "Cookie: " + String(repeating: "x", count: cookieBytes)
        try await TestServer.run { server in
            let input = Self.request("GET /health", cookie, "Connection: close")
            let output = try await server.exchange(input)
            #expect(statuses(in: output) == [status])
        }
    }

    @Test func aSilentConnectionIsClosed() async throws {
        var limits = HTTPLimits()
        limits.firstByteTimeout = .milliseconds(20)
        try await TestServer.run(limits: limits) { server in
            let output = try await server.exchange("")
            #expect(output == "")
        }
    }

    @Test(arguments: [get, "GET /hea"])
    func anIdleConnectionIsClosed(input: String) async throws {
        var limits = HTTPLimits()
        limits.idleTimeout = .milliseconds(200)
        try await TestServer.run(limits: limits) { server in
            // The exchange returns only once the server has closed the connection.
            do {
                let output = try await server.exchange(input)
                #expect(statuses(in: output).allSatisfy { $0 == 200 })
            } catch let error as IOError where [ECONNRESET, EPIPE].contains(error.errnoCode) {
                // On a busy machine the timeout can precede the request, which the kernel then resets.
            } catch ChannelError.ioOnClosedChannel {}
        }
    }

    @Test func shutdownDoesNotWaitForAStalledProbe() async throws {
        var limits = HTTPLimits()
        limits.shutdownTimeout = .milliseconds(20)
        try await TestServer.run(limits: limits) { server in
            async let pending = server.exchange(Self.request("GET /readyz/stalled"))
            for await _ in server.probes.stalls.stream { break }
            await server.front.shutdown()
            let output = try await pending
            #expect(output == "")
        }
    }
}
