internal import HTTPTypes
internal import Hummingbird
internal import MartletEtcdFront
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations
internal import NIOCore

/// Answers the HTTP port's probes by asking the etcd front on the home shard.
struct HomeShardProbes: NodeProbes {
    let runtime: NodeRuntime
    let initialAdmin: InitialAdmin

    func respond(to request: HTTPRequest, on connection: HTTPConnection) async -> Response {
        let host = request.authority.map { [(name: "host", value: $0)] } ?? []
        let probe = ProbeRequest(
            method: request.method.rawValue,
            target: request.path ?? "/",
            headers: host + request.headerFields.map { ($0.name.canonicalName, $0.value) },
            isProtected: connection.isProtected
        )
        // Unlike a continuation, a stream also ends on cancellation, when the shard has stopped.
        let (replies, continuation) = AsyncStream.makeStream(of: ProbeResponse.self)
        runtime.execute(on: .home, with: EtcdFront.self) { front in
            front.probe(probe) { continuation.yield($0) }
        }
        for await reply in replies {
            let asksReadiness = ["/readyz", "/health"].contains {
                request.path?.hasPrefix($0) == true
            }
            guard asksReadiness, reply.status == 200, initialAdmin.isPending else {
                return Response(reply)
            }
            let body = ByteBuffer(string: "waiting for the initial admin to be created\n")
            return Response(status: .serviceUnavailable, body: ResponseBody(byteBuffer: body))
        }
        return Response(status: .serviceUnavailable)
    }
}

extension Response {
    fileprivate init(_ reply: ProbeResponse) {
        let fields = reply.headers.compactMap { header in
            HTTPField.Name(header.name).map { HTTPField(name: $0, value: header.value) }
        }
        self.init(
            status: HTTPResponse.Status(integerLiteral: reply.status),
            headers: HTTPFields(fields),
            body: ResponseBody(byteBuffer: ByteBuffer(string: reply.body))
        )
    }
}
