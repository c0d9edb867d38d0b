import Testing

@Suite struct EventLoopTests {
    private static let head = "GET /livez/thread HTTP/1.1\r\nHost: localhost\r\n"

    @Test(arguments: [
        (head + "\r\n", "<on>"),
        (head + "X-Large: \(String(repeating: "x", count: 3_000))\r\n\r\n", "<off>"),
        (head + "Transfer-Encoding: chunked\r\n\r\n0\r\n\r\n", "<off>"),
        (head + "\r\n" + head + "\r\n", "<off>"),
    ])
    func onlyALoneSmallRequestStaysOnTheEventLoop(input: String, last: String) async throws {
        try await TestServer.run { server in
            let output = try await server.exchange(input, halfCloses: true)
            #expect(output.hasSuffix(last), "\(output)")
        }
    }
}
