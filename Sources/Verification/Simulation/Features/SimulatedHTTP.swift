internal import HTTPTypes
internal import Hummingbird
internal import MartletEnvironment
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations
internal import NIOCore

/// One process's HTTP port with a feature's real routes; requests enter after the HTTP parser.
final class SimulatedHTTP: SimulationComponent {
    typealias Answer = (status: Int, body: JSONValue)

    private final class BodyCollector: ResponseBodyWriter {
        var bytes: [UInt8] = []

        func write(_ buffer: ByteBuffer) { bytes += buffer.readableBytesView }
        func finish(_ trailingHeaders: HTTPFields?) {}
    }

    let context: SimulationContext
    private let tasks: TaskScheduler
    private let responder: any HTTPResponder<HTTPContext>
    private let memory = SharedBudget(limit: 64 << 20)

    /// `stop` ends the feature's services when the run is over, which breaks their reference cycles.
    init(_ routes: some APIRoutes, on process: NodeProcess, stop: @escaping () async -> Void) {
        context = process.home.context
        tasks = process.tasks
        let authenticator = Authenticator(
            node: process.localNode,
            allowsAnonymous: true,
            audit: process.runtime.audit,
            tokens: nil,
            logins: process.runtime.logins
        )
        var table = RouteTable(authenticator)
        routes.add(to: &table)
        let router = Hummingbird.Router(context: HTTPContext.self)
        table.install(in: router)
        responder = router.buildResponder()
        tasks.whenRunEnds(stop)
    }

    /// Calls `completion` once, with nil after `timeout` nanoseconds; the request then continues.
    func send(
        _ method: HTTPRequest.Method,
        _ path: String,
        body: JSONValue? = nil,
        timeout: UInt64,
        completion: @escaping (Answer?) throws -> Void
    ) {
        var pending = Optional(completion)
        schedule(after: timeout) { try pending.take()?(nil) }
        var head = HTTPRequest(method: method, scheme: "http", authority: "localhost", path: path)
        head.headerFields[.contentType] = "application/json"
        let bytes = ByteBuffer(bytes: body.map { JSONWriter().bytes($0) } ?? [])
        let client = HTTPConnection(host: "10.0.0.1", isLoopback: false)
        tasks.spawn { [self] in
            let response = try await responder.respond(
                to: Request(head: head, body: RequestBody(buffer: bytes)),
                context: HTTPContext(from: client, memory: memory)
            )
            let output = BodyCollector()
            try await response.body.write(output)
            let json = try? BoundedDecoder().decode(JSONValue.self, from: output.bytes)
            schedule(after: 100_000) { [self] in
                context.mix(response.status.code)
                log("\(method) \(path): \(response.status.code) \(ByteSlice(output.bytes).text)")
                try pending.take()?((response.status.code, json ?? .null))
            }
        }
    }
}
