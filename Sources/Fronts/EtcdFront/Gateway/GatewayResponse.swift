internal import MartletBytes
internal import MartletEtcdWire
internal import MartletHTTP2Wire

/// Writes one call's protobuf responses as JSON, in the format of etcd's gateway.
final class GatewayResponse {
    let method: EtcdMethod
    private(set) var isFinished = false

    private let channel: any HTTPResponseSink
    private let request: HTTP1Request
    private let messageBytesMax: Int
    private var reader: GRPCMessageReader

    /// The JSON of a unary call's message, held until the call's status is known.
    private var unaryBody: [UInt8]?
    private var hasSentHead = false

    init(
        to request: HTTP1Request,
        _ method: EtcdMethod,
        on channel: any HTTPResponseSink,
        limits: RequestLimits
    ) {
        self.request = request
        self.method = method
        self.channel = channel
        messageBytesMax = limits.gatewayAnswerBytes
        reader = GRPCMessageReader(limit: messageBytesMax)
    }

    /// Whether the connection can serve another request afterwards.
    var keepsAlive: Bool { request.keepsAlive }

    /// Converts one message; false if the response has ended.
    @discardableResult
    func send(message: ByteSlice) -> Bool {
        guard !isFinished else { return false }
        guard message.count <= messageBytesMax else {
            return finish(GRPCFramingError.tooLarge(length: message.count, limit: messageBytesMax))
        }
        var json = method.streamsResponses ? Array("{\"result\":".utf8) : []
        do throws(DecodeError) {
            try ProtoJSON.append(message, of: method, to: &json)
        } catch {
            finish(GRPCStatus(.internalError, "\(error)"))
            return false
        }
        if method.streamsResponses {
            sendStreamHead()
            channel.writeBody(json + "}\n".utf8)
        } else {
            unaryBody = json
        }
        return true
    }

    /// Converts the messages that these framed bytes complete; false if the response has ended.
    func send(body: ByteSlice) -> Bool {
        var messages: [ByteSlice] = []
        let failure = body.withUnsafeBytes { bytes -> GRPCFramingError? in
            do throws(GRPCFramingError) {
                try reader.receive(bytes) { messages.append(ByteSlice(copying: $0)) }
                return nil
            } catch {
                return error
            }
        }
        if let failure { return finish(failure) }
        return !isFinished && messages.allSatisfy { send(message: $0) }
    }

    func finish(_ status: GRPCStatus) {
        guard !isFinished else { return }
        isFinished = true
        if hasSentHead || method.streamsResponses && status.code == .ok {
            sendStreamHead()
            if status.code != .ok {
                channel.writeBody("{\"error\":".utf8 + Self.json(status) + "}\n".utf8)
            }
            return channel.writeEnd()
        }
        let body = (status.code == .ok ? unaryBody : nil) ?? Self.json(status)
        let response = ProbeResponse(
            status: status.code.httpStatus,
            contentType: .json,
            body: String(decoding: body, as: UTF8.self)
        )
        channel.write(response, keepsAlive: keepsAlive)
    }

    private func finish(_ error: GRPCFramingError) -> Bool {
        finish(GRPCStatus(error))
        return false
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
