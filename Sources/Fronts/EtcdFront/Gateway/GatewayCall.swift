internal import MartletEtcdWire
internal import MartletModel
internal import MartletNodeRuntime

/// A JSON request, converted into what a gRPC client would have sent.
struct GatewayCall {
    /// The protobuf requests: one for a unary call, and as many as the body has for a stream.
    let messages: [ByteSlice]
    let timeoutNanoseconds: UInt64?
    let metadata: StoredCallMetadata
    private let method: EtcdMethod
    private let headers: RequestMetadata

    init(
        _ method: EtcdMethod,
        _ headers: RequestMetadata,
        body: [UInt8],
        certificateName: String?
    ) throws(GRPCStatus) {
        self.method = method
        self.headers = headers
        do throws(DecodeError) {
            let limit = method.streamsRequests ? Limits.gatewayMessagesMax + 1 : 1
            let decoded = try ProtoJSON.requests(of: method, in: body, max: limit)
            messages = decoded.isEmpty && !method.streamsRequests ? [.empty] : decoded
        } catch {
            throw GRPCStatus(.invalidArgument, "\(error)")
        }
        guard messages.count <= Limits.gatewayMessagesMax else {
            throw GRPCStatus(
                .invalidArgument,
                "martlet: the body has more than \(Limits.gatewayMessagesMax) requests: use several calls"
            )
        }
        if let text = headers.timeout, !text.isEmpty {
            guard case .after(let nanoseconds) = GRPCTimeout(text) else {
                throw GRPCStatus(.invalidArgument, "invalid grpc-timeout: \(text)")
            }
            timeoutNanoseconds = nanoseconds
        } else {
            timeoutNanoseconds = nil
        }
        metadata = StoredCallMetadata(
            authorization: (headers.token ?? headers.authorization).map { ByteSlice($0) },
            certificateName: certificateName,
            requiresLeader: headers.hasLeader == "true",
            keyspaceAuthority: headers.keyspace == nil ? headers.host : nil
        )
    }

    /// Starts the call, and returns nil if it was rejected at once.
    func begin(
        on stream: StreamID,
        of connection: ClientConnection,
        _ context: ShardContext
    ) -> SlotID? {
        connection.begin(
            method,
            on: stream,
            keyspace: headers.selectedKeyspace,
            timeoutNanoseconds: timeoutNanoseconds,
            trace: headers.beginTrace(with: context.tracer, at: context.moment),
            metadata
        )
    }

    /// Delivers the requests, and fails the call at the first that has more than `limit` bytes.
    func deliver(to call: SlotID, of connection: ClientConnection, limit: Int) {
        for message in messages {
            guard message.count <= limit else {
                let error = GRPCFramingError.tooLarge(length: message.count, limit: limit)
                return connection.fail(call, GRPCStatus(error))
            }
            message.withUnsafeBytes { connection.receive(message: $0, for: call) }
        }
    }
}
