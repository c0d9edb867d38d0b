import MartletTesting
import NIOCore

/// Sends each line of an input to a node as a `RouteRequest`.
///
/// Route targets differ only in their corpus. Inputs share a node, so one may depend on earlier ones.
/// It is a fault if the node does not respond, or responds with an internal error.
actor RouteTarget: LiveTarget {
    private static let linesMax = 40
    /// Bounds the state that inputs accumulate, and the time for which one can lock the admin out.
    private static let requestsPerNode = 3_000

    let name: String
    private var node: RouteNode?
    private var requestCount = 0

    init(name: String) { self.name = name }

    func run(_ input: [UInt8]) async throws -> Bool {
        if requestCount >= Self.requestsPerNode { await stop() }
        var isAccepted = true
        let deadline = ContinuousClock.now + .seconds(60)
        for line in input.split(separator: UInt8(ascii: "\n")).prefix(Self.linesMax) {
            guard .now < deadline else { return false }
            if try await !send(line).hasPrefix("HTTP/1.1 2") { isAccepted = false }
        }
        return isAccepted
    }

    /// Returns the start of the response.
    ///
    /// Unless `isPatient`, a request that may wait is soon abandoned.
    func send(_ line: ArraySlice<UInt8>, isPatient: Bool = false) async throws -> String {
        guard let request = RouteRequest(line) else { return "" }
        if node == nil { node = try await RouteNode(waitsForCache: name == "live-cache") }
        requestCount += 1
        let mayWait = request.mayWait && !isPatient
        let response = try await node?.send(request, timeout: .milliseconds(mayWait ? 100 : 60_000))
        // Like etcd, the gateway reports some invalid requests with status 500.
        let isInternal = response?.hasPrefix("HTTP/1.1 500") == true && !request.isForGateway
        guard response != nil || mayWait, !isInternal else {
            let text = String(decoding: line, as: UTF8.self)
            throw LiveFault(description: "\(text) got \(response ?? "no response")")
        }
        return response ?? ""
    }

    func stop() async {
        await node?.cluster.shutdown()
        (node, requestCount) = (nil, 0)
    }
}
