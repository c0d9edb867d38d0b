public import MartletNodeRuntime

/// Where an HTTP response is written: an HTTP/1 connection or an HTTP/2 stream.
public protocol HTTPResponseSink: AnyObject {
    /// Queues a status line and exactly these headers, which determine how the body is framed.
    func writeHead(status: Int, headers: [(name: String, value: String)])
    func writeBody(_ bytes: [UInt8])
    func writeEnd()

    /// Ends a response so that its client sees that it is incomplete.
    func abortResponse()
}

/// The HTTP/1 codec and socket beneath an `HTTP1Session`.
///
/// The members that `SessionChannel` also has follow its contracts.
public protocol HTTP1Channel: HTTPResponseSink {
    /// The client's IP address, or nil if it has none.
    var peerHost: String? { get }
    var tracked: TrackedConnection? { get }
    var certificateName: String? { get }
    var isWritable: Bool { get }

    func flush()
    func resumeReading()
    func closeOutput()
    func closeWhenFlushed()
    func close()
}

extension HTTP1Channel {
    /// The session closes the connection, without the last chunk.
    public func abortResponse() {}
}

/// What the parser reports, in the order of the input.
public enum HTTP1Event {
    /// The request line and headers; `isHTTP10` is false for HTTP/1.1.
    case head(ProbeRequest, isHTTP10: Bool)
    case body([UInt8])
    case end

    /// The input cannot be parsed any further.
    case failure(HTTP1RequestError)

    /// The memory that the event holds while it waits behind another request.
    var byteCount: Int {
        let overhead = 64
        switch self {
        case .head(let head, _):
            return head.headers.reduce(overhead + head.target.utf8.count) {
                $0 + overhead + $1.name.utf8.count + $1.value.utf8.count
            }
        case .body(let bytes): return overhead + bytes.count
        case .end, .failure: return overhead
        }
    }
}

/// Why an HTTP/1 request is rejected and its connection closed.
public enum HTTP1RequestError: Error, Equatable {
    case malformed
    case headTooLarge
    case bodyTooLarge
    case conflictingKeyspaces
    case unsupportedTransferEncoding
    case foreignSite(CrossSiteGuard.Rejection)

    /// The node's request budget is exhausted.
    case overloaded

    var response: ProbeResponse {
        let (status, reason) =
            switch self {
            case .malformed: (400, "400 Bad Request")
            case .headTooLarge: (431, "431 Request Header Fields Too Large")
            case .bodyTooLarge: (413, "413 Request Entity Too Large")
            case .conflictingKeyspaces: (400, ErrorMapping.conflictingKeyspaces.message)
            case .unsupportedTransferEncoding: (501, "501 Not Implemented")
            case .foreignSite(let rejection): (rejection.status, rejection.message)
            case .overloaded: (429, "429 Too Many Requests")
            }
        return ProbeResponse(status: status, body: reason + "\n")
    }
}
