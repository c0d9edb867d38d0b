internal import AsyncHTTPClient
internal import MartletBytes
internal import MartletSockets
internal import MartletTraceWire
internal import NIOCore
internal import NIOHTTP1
internal import NIOSSL

/// The outcome of one request to the collector; a reason contains nothing that the collector sent.
enum ExportOutcome: Sendable, Equatable {
    case accepted(rejectedSpanCount: Int)

    /// The same request may succeed later, and the collector may have said when.
    case retryable(reason: String, retryAfter: Duration?)
    case failed(reason: String)

    /// Classifies a response by the rules of OTLP/HTTP, where `Retry-After` is in seconds.
    init(status: UInt, retryAfter: String?, rejectedSpanCount: () -> Int) {
        let reason = "the collector answered with status \(status)"
        switch status {
        case 200..<300: self = .accepted(rejectedSpanCount: rejectedSpanCount())
        case 429, 502, 503, 504:
            let seconds = retryAfter.flatMap { UInt32($0) }
            let delay = seconds.map { min(Duration.seconds($0), Limits.retryAfterMax) }
            self = .retryable(reason: reason, retryAfter: delay)
        case 300..<400: self = .failed(reason: reason + "; redirects are not followed")
        default: self = .failed(reason: reason)
        }
    }
}

/// The destination of encoded batches.
protocol Collector: Sendable {
    /// Returns promptly if the task is cancelled.
    func post(_ body: ByteSlice, timeout: Duration) async -> ExportOutcome

    /// Releases the connections without waiting for them.
    func close()
}

/// Posts batches to an OTLP/HTTP endpoint, over a connection that is kept alive.
struct HTTPCollector: Collector {
    private let client: HTTPClient
    private let request: HTTPClientRequest
    private let encoding: OTLPSettings.Encoding

    init(_ settings: OTLPSettings, tls: TLSConfiguration, userAgent: String) {
        var configuration = HTTPClient.Configuration(tlsConfiguration: tls)
        // A redirect could take the headers' secrets to another host.
        configuration.redirectConfiguration = .disallow
        configuration.timeout.connect = TimeAmount(settings.requestTimeout)
        configuration.connectionPool.retryConnectionEstablishment = false
        client = HTTPClient(eventLoopGroupProvider: .singleton, configuration: configuration)
        encoding = settings.encoding
        var request = HTTPClientRequest(url: settings.endpoint)
        request.method = .POST
        request.headers = HTTPHeaders(settings.headers.map { ($0.key, $0.value) })
        let type = encoding == .json ? "application/json" : "application/x-protobuf"
        request.headers.add(name: "Content-Type", value: type)
        if settings.usesGzip { request.headers.add(name: "Content-Encoding", value: "gzip") }
        if !request.headers.contains(name: "User-Agent") {
            request.headers.add(name: "User-Agent", value: userAgent)
        }
        self.request = request
    }

    func post(_ body: ByteSlice, timeout: Duration) async -> ExportOutcome {
        var request = request
        request.body = .bytes(ByteBuffer(bytes: body.array))
        return await withTaskGroup(of: ExportOutcome.self) { [request] group in
            group.addTask { await send(request) }
            // The client's own deadline does not cover the response body.
            group.addTask {
                try? await Task.sleep(for: timeout)
                return Self.timedOut
            }
            defer { group.cancelAll() }
            return await group.next() ?? Self.timedOut
        }
    }

    func close() { client.shutdown { _ in } }

    private func send(_ request: HTTPClientRequest) async -> ExportOutcome {
        do {
            let response = try await client.execute(request, deadline: .distantFuture)
            let body = try? await response.body.collect(upTo: Limits.responseBytesMax)
            return ExportOutcome(
                status: response.status.code,
                retryAfter: response.headers.first(name: "Retry-After")
            ) {
                let bytes = ByteSlice(body.map { Array($0.readableBytesView) } ?? [])
                let decoded =
                    encoding == .json
                    ? try? ExportResponse(json: bytes) : try? ExportResponse(protobuf: bytes)
                return decoded?.rejectedSpanCount ?? 0
            }
        } catch {
            return .retryable(reason: NetworkErrorText.sentence(of: error), retryAfter: nil)
        }
    }

    private static let timedOut = ExportOutcome.retryable(
        reason: "the collector did not answer in time",
        retryAfter: nil
    )
}
