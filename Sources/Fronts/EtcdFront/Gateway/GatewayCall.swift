internal import MartletBytes
internal import MartletEtcdWire
internal import MartletHTTP2Wire

/// A JSON request, converted into what a gRPC client would have sent.
struct GatewayCall {
    /// The protobuf requests: one for a unary call, and as many as the body has for a stream.
    let messages: [ByteSlice]
    let timeoutNanoseconds: UInt64?
    let metadata: StoredCallMetadata

    init(
        _ method: EtcdMethod,
        _ headers: RequestMetadata,
        body: [UInt8],
        certificateName: String?
    ) throws(GRPCStatus) {
        do throws(DecodeError) {
            let limit = method.streamsRequests ? Limits.gatewayMessagesMax : 1
            let decoded = try ProtoJSON.requests(of: method, in: body, max: limit)
            messages = decoded.isEmpty && !method.streamsRequests ? [.empty] : decoded
        } catch {
            throw GRPCStatus(.invalidArgument, "\(error)")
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
}
