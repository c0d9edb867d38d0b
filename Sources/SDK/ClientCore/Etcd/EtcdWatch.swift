internal import MartletEtcdWire
public import MartletModel

/// A watch that remembers its position, so that it continues on any connection without gaps or duplicates.
///
/// A reader that falls behind does not hold up its connection. The stream is cancelled instead, and is
/// opened again at the watch's position once the reader has caught up.
public struct EtcdWatch {
    public enum Update: Sendable, Equatable {
        /// The server has accepted the watch.
        case created

        /// The events of one or more whole revisions, oldest first.
        case events([Event])

        /// Nothing has arrived for the idle interval.
        case idle

        /// Events are lost, because the history before this revision is compacted.
        case compacted(Int64)
    }

    /// The last revision whose events have been returned; zero until a watch of future changes is created.
    public private(set) var revision: Int64

    private var request: WatchCreateRequest
    private let idleInterval: Duration
    private var stream: (any WatchResponses)?
    private var clusterID: UInt64 = 0

    /// Creates a watch, which `next` opens.
    ///
    /// Events up to and including `revision` are dropped, even if `request` starts earlier.
    public init(_ request: WatchCreateRequest, after revision: Int64 = 0, idleInterval: Duration) {
        self.request = request
        self.request.fragment = false
        self.request.progressNotify = true
        self.revision = max(revision, request.startRevision - 1, 0)
        self.idleInterval = idleInterval
    }

    /// Cancels the stream, so that `next` may be called with another connection.
    public mutating func disconnect() { stream = nil }

    /// Asks the server to confirm its revision, which keeps a quiet watch ahead of compaction.
    ///
    /// etcd before 3.4.31 and 3.5.13 must not be asked, because its answer can overtake events.
    public func requestProgress() {
        stream?.send(WatchRequest(requestUnion: .progressRequest(WatchProgressRequest())))
    }

    /// Waits for the next update, and first opens the watch on `client` unless it is open.
    ///
    /// After an error, the watch is disconnected and keeps its position.
    public mutating func next(
        on client: any KeyspaceAPI,
        options: CallOptions = CallOptions()
    ) async throws(ClientError) -> Update {
        while true {
            let open =
                stream
                ?? client.openWatch(
                    WatchRequest(requestUnion: .createRequest(request)),
                    options: options,
                    idleInterval: idleInterval
                )
            stream = nil
            switch try await open.next() {
            case .message(let response):
                let update = try receive(response)
                if !response.canceled { stream = open }
                if let update { return update }
            case .idle:
                stream = open
                return .idle
            case .overflow: continue
            case nil: throw Task.isCancelled ? .cancelled : .connectionLost
            }
        }
    }

    /// Advances the position, and returns what is new in the response.
    mutating func receive(_ response: WatchResponse) throws(ClientError) -> Update? {
        guard response.compactRevision <= 0 else { return .compacted(response.compactRevision) }
        if let error = response.cancellation { throw error }
        let header = response.header ?? ResponseHeader()
        guard !response.created else {
            guard clusterID == 0 || clusterID == header.clusterID else {
                throw ClientError(
                    .failedPrecondition,
                    "the watch cannot continue in a different cluster"
                )
            }
            clusterID = header.clusterID
            if request.startRevision == 0 { advance(to: header.revision) }
            return .created
        }
        guard !response.events.isEmpty else {
            advance(to: header.revision)
            return nil
        }
        let known = revision
        let events = response.events.filter { ($0.kv?.modRevision ?? 0) > known }
        guard let last = events.last?.kv?.modRevision else { return nil }
        advance(to: last)
        return .events(events)
    }

    private mutating func advance(to reached: Int64) {
        guard reached > revision else { return }
        revision = reached
        // Not the next revision: if that has just been compacted, some etcd releases accept the watch
        // and omit the revision's deletions.
        request.startRevision = reached
    }
}

extension WatchResponse {
    /// The error with which the server has cancelled the watch; nil if it has not.
    ///
    /// The protocol has only text for it, such as `rpc error: code = Unknown desc = message`.
    public var cancellation: ClientError? {
        guard canceled else { return nil }
        guard let match = cancelReason.wholeMatch(of: /rpc error: code = (\w+) desc = (.*)/) else {
            let reason = EtcdStatus(code: 9, message: cancelReason).reason
            let message = "the server cancelled the watch: \(cancelReason)"
            return .refused(EtcdStatus(reason, code: 9, message: message))
        }
        let codes: [Substring: Int] = [
            "InvalidArgument": 3, "PermissionDenied": 7, "ResourceExhausted": 8, "Unavailable": 14,
            "Unauthenticated": 16,
        ]
        return .refused(code: codes[match.1] ?? 2, String(match.2))
    }
}
