internal import MartletController
internal import MartletEtcdWire
internal import MartletModel
internal import MartletNodeRuntime

/// Writes one call's protobuf responses as JSON, in the format of etcd's gateway.
final class GatewayResponse {
    let method: EtcdMethod
    private(set) var isFinished = false

    private let channel: any HTTPResponseSink
    private let request: HTTP1Request
    private let budgets: EtcdBudgets

    /// The charge for `text` while the rest of its message is awaited.
    private var lease: BudgetLease?

    /// Converts the message whose bytes are arriving.
    private var transcoder: IncrementalTranscoder?

    /// The JSON of an incomplete message, or of a unary call's until its status is known.
    private var text: [UInt8] = []
    private(set) var hasSentHead = false

    /// Whether a part of that message has been written, so that no error can take its place.
    private var isPartlyWritten = false

    /// Whether the connection can serve another request afterwards.
    private(set) var keepsAlive: Bool

    init(
        to request: HTTP1Request,
        _ method: EtcdMethod,
        on channel: any HTTPResponseSink,
        budgets: EtcdBudgets
    ) {
        self.budgets = budgets
        self.request = request
        self.method = method
        self.channel = channel
        keepsAlive = request.keepsAlive
    }

    /// Converts one message; false if the response has ended.
    func send(message: ByteSlice) -> Bool {
        beginMessage(length: message.count)
        return send(body: message)
    }

    /// Converts a piece of one message, the first with gRPC's prefix; false if the response has ended.
    func send(body: ByteSlice) -> Bool {
        guard !isFinished else { return false }
        do throws(DecodeError) {
            var reader = ByteReader(body)
            if transcoder == nil {
                try reader.skip(1)
                beginMessage(length: Int(UInt32(bigEndian: try reader.integer())))
            }
            let json = try transcoder?.convert(reader.slice(reader.remaining))
            text += json ?? []
        } catch {
            finish(GRPCStatus(.internalError, "\(error)"))
            return false
        }
        if transcoder?.isComplete == true { transcoder = nil }
        let endsLine = transcoder == nil && method.streamsResponses
        if endsLine { text += "}\n".utf8 }
        lease = nil
        if endsLine || isPartlyWritten || !holdsBackText() {
            sendStreamHead()
            channel.writeBody(exchange(&text, with: []))
            isPartlyWritten = !endsLine
        }
        return true
    }

    func finish(_ status: GRPCStatus) {
        guard !isFinished else { return }
        (isFinished, lease) = (true, nil)
        if isPartlyWritten, status.code != .ok {
            keepsAlive = false
            return channel.abortResponse()
        }
        if hasSentHead || method.streamsResponses && status.code == .ok {
            sendStreamHead()
            if status.code != .ok {
                channel.writeBody("{\"error\":".utf8 + Self.json(status) + "}\n".utf8)
            }
            return channel.writeEnd()
        }
        let body = status.code == .ok && !text.isEmpty ? text : Self.json(status)
        text = []
        let response = ProbeResponse(
            status: status.code.httpStatus,
            contentType: .json,
            body: String(decoding: body, as: UTF8.self)
        )
        channel.write(response, keepsAlive: keepsAlive)
    }

    /// Whether `text` may stay unwritten, so that an error can still replace it.
    private func holdsBackText() -> Bool {
        guard text.count <= Limits.gatewayBufferBytes else { return false }
        guard transcoder != nil, text.count > Limits.callBytes else { return true }
        lease = budgets.spareLease(text.count, for: .soleTenant)
        return lease != nil
    }

    private func beginMessage(length: Int) {
        transcoder = IncrementalTranscoder(responseOf: method, length: length)
        text = method.streamsResponses ? Array("{\"result\":".utf8) : []
    }

    private func sendStreamHead() {
        guard !hasSentHead else { return }
        hasSentHead = true
        var headers = [(name: "Content-Type", value: "application/json")]
        if request.acceptsChunks { headers.append(("Transfer-Encoding", "chunked")) }
        if !keepsAlive { headers.append(("Connection", "close")) }
        channel.writeHead(status: 200, headers: headers)
    }

    /// The error format of etcd's gateway since 3.6.
    private static func json(_ status: GRPCStatus) -> [UInt8] {
        var text = Array("{\"code\":\(status.code.rawValue),\"message\":".utf8)
        ProtoJSON.append(status.message, to: &text)
        text += #","details":["#.utf8
        if let detail = status.detail {
            text += #"{"@type":"type.googleapis.com/google.rpc.DebugInfo","detail":"#.utf8
            ProtoJSON.append(detail, to: &text)
            text += "}".utf8
        }
        return text + "]}".utf8
    }
}
