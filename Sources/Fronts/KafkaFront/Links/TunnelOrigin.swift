internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel
internal import MartletOperations

/// A tunnel's end at the caller: it encodes typed requests and decodes their responses.
///
/// Requests wait for the response to ApiVersions. That selects versions which an older node knows. It also
/// keeps them out of the segments that can open a tunnel, which a restarted node would accept a second time.
final class TunnelOrigin: TunnelEnd {
    private let calls: LinkCalls
    private let wake: () -> Void

    /// Nil until the broker has responded.
    private var versions: BrokerVersions?
    private var unsent: [(request: BrokerRequest, id: Int32)] = []
    private var opening: [ByteSlice]
    private var frames = RequestFrames()

    init(_ header: TunnelHeader, calls: LinkCalls, wake: @escaping () -> Void) {
        self.calls = calls
        self.wake = wake
        opening =
            [header.encoded]
            + APIVersionsRequest().frame(version: 0, clientID: BrokerLinks.clientID)
        frames.bytesMax = MartletKafkaWire.Limits.frameBytesMax
    }

    var isFinished: Bool { calls.hasEnded }

    /// There is no backpressure, because callers bound their own requests in flight.
    func send(_ request: BrokerRequest, id: Int32) {
        unsent.append((request, id))
        wake()
    }

    func takeMessages() -> [ByteSlice] {
        guard let versions else { return exchange(&opening, with: []) }
        var messages: [ByteSlice] = []
        for (request, id) in exchange(&unsent, with: []) {
            do throws(KafkaClientError) {
                messages += request.message.frame(
                    version: try request.version(among: versions),
                    correlationID: id,
                    clientID: BrokerLinks.clientID
                )
            } catch {
                calls.reject(id, error)
            }
        }
        return messages
    }

    func deliver(_ message: ByteSlice) {
        var complete: [ByteSlice] = []
        let framed: Void? = message.withUnsafeBytes {
            try? frames.receive($0) { complete.append($0) }
        }
        do throws(KafkaClientError) {
            for frame in complete { try receive(frame) }
            if framed == nil { throw .invalidResponse("invalid frame size") }
        } catch {
            calls.end(error)
        }
    }

    func close() {
        calls.end(.connectionLost)
        unsent = []
        wake()
    }

    private func receive(_ frame: ByteSlice) throws(KafkaClientError) {
        guard let versions else {
            versions = BrokerVersions(try APIVersionsResponse(frame: frame, version: 0))
            return
        }
        var reader = KafkaReader(frame)
        guard let id = try? reader.int32(), let request = calls.oldest(withID: id) else {
            throw .connectionLost
        }
        let version = try request.version(among: versions)
        calls.complete(id, with: try request.responseType.init(frame: frame, version: version))
    }
}

extension BrokerRequest {
    fileprivate func version(among versions: BrokerVersions) throws(KafkaClientError) -> Int16 {
        try versions.latest(
            of: responseType.api,
            atMost: versionLimit,
            on: "broker:\(broker ?? -1)"
        )
    }
}
