internal import MartletFormats
internal import MartletHost
internal import MartletModel
internal import MartletRemote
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
            let delay = seconds.map { min(Duration.seconds($0), OTLPLimits.retryAfterMax) }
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
    private let client: OutboundClient
    private let endpoint: String
    private let headers: HTTPHeaders
    private let encoding: OTLPSettings.Encoding

    init(_ settings: OTLPSettings, tls: TLSConfiguration, userAgent: String) throws(CLIError) {
        var options = OutboundClient.Options()
        options.tls = tls
        options.connectTimeout = settings.requestTimeout
        client = try OutboundClient(for: settings.endpoint, options: options)
        endpoint = settings.endpoint
        encoding = settings.encoding
        var headers = HTTPHeaders(settings.headers.map { ($0.key, $0.value) })
        let type = encoding == .json ? "application/json" : "application/x-protobuf"
        headers.add(name: "Content-Type", value: type)
        if settings.usesGzip { headers.add(name: "Content-Encoding", value: "gzip") }
        if !headers.contains(name: "User-Agent") {
            headers.add(name: "User-Agent", value: userAgent)
        }
        self.headers = headers
    }

    func post(_ body: ByteSlice, timeout: Duration) async -> ExportOutcome {
        let response: OutboundResponse
        do {
            response = try await client.send(
                .POST,
                to: endpoint,
                headers: headers,
                body: body,
                maxBodyBytes: OTLPLimits.responseBytesMax,
                timeout: timeout
            )
        } catch {
            // The collector has the spans, so a retry would duplicate them.
            if error.kind == .tooLarge { return .accepted(rejectedSpanCount: 0) }
            return .retryable(reason: error.description, retryAfter: nil)
        }
        return ExportOutcome(
            status: UInt(response.status),
            retryAfter: response.headers.first(name: "Retry-After")
        ) {
            let bytes = response.body
            let decoded =
                encoding == .json
                ? try? ExportResponse(json: bytes) : try? ExportResponse(protobuf: bytes)
            return decoded?.rejectedSpanCount ?? 0
        }
    }

    func close() { client.close() }
}
