internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import Synchronization

/// A request for an API, or a version of it, that is not served.
struct UnsupportedRequest {
    let key: Int16
    let version: Int16

    /// Empty if the header has none.
    let clientID: ByteSlice

    /// Nil if the request is served or has no header.
    ///
    /// It reads only what all headers share, because the layout of the rest is unknown.
    init?(frame: ByteSlice) {
        var reader = KafkaReader(frame)
        guard let key = try? reader.int16(), let version = try? reader.int16(),
            (try? reader.int32()) != nil,
            KafkaAPI(rawValue: key)?.versions.contains(version) != true
        else { return nil }
        self.key = key
        self.version = version
        clientID = (try? reader.optionalText()) ?? .empty
    }
}

/// Logs the clients that a node disconnects for an unsupported request, which they report only as a
/// closed connection.
///
/// Clients retry at once and need no login, so each period has a few lines, and none of them twice.
final class UnsupportedRequestLog: Sendable {
    /// It lacks the client ID, which a client may change with every connection.
    private struct Subject: Equatable {
        let host: String
        let key: Int16
        let version: Int16
    }

    private struct State {
        var periodEnd = Instant.zero
        var logged: [Subject] = []

        /// Requests without a line since the last one.
        var suppressedCount: UInt64 = 0

        /// Nil if the request gets no line, and otherwise the number of those before it that got none.
        mutating func admit(_ subject: Subject, at now: Instant) -> UInt64? {
            if now >= periodEnd {
                periodEnd = now + Limits.unsupportedRequestPeriodNanoseconds
                logged = []
            }
            guard logged.count < Limits.unsupportedRequestLinesMax, !logged.contains(subject) else {
                suppressedCount += 1
                return nil
            }
            logged.append(subject)
            defer { suppressedCount = 0 }
            return suppressedCount
        }
    }

    private let log: Log
    private let state = Mutex(State())

    init(_ log: Log) { self.log = log }

    func report(
        _ request: UnsupportedRequest,
        from host: String,
        on listener: KafkaListener,
        at now: Instant
    ) {
        let subject = Subject(host: host, key: request.key, version: request.version)
        guard let suppressed = state.withLock({ $0.admit(subject, at: now) }) else { return }
        let api = KafkaAPI(rawValue: request.key)
        let supported = api.map { "\($0.versions.lowerBound)-\($0.versions.upperBound)" }
        let idBytes = min(request.clientID.count, Limits.loggedClientIDBytesMax)
        var fields: [LogRecord.Field] = [
            .text("api", api?.name ?? "\(request.key)"), .text("version", "\(request.version)"),
            .text("supported", supported ?? "none"), .text("listener", listener.name),
            .text("client", host), .text("client_id", request.clientID[0..<idBytes].text),
        ]
        if suppressed > 0 { fields.append(.number("suppressed", suppressed)) }
        log.tell(LogRecord(.warn, "disconnected a Kafka client for an unsupported request", fields))
    }
}
