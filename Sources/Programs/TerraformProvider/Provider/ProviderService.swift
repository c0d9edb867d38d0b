import MartletAdminClient
import MartletEtcdWire
import MartletModel

/// The methods of the gRPC service `tfplugin6.Provider`.
///
/// A problem of the user's is a diagnostic in a response. Only a request that violates the protocol throws.
actor ProviderService {
    private static let resources: [any ResourceType] = [
        TenantType(), QuotaType(), KeyspaceType(), TopicType(), UserType(), ACLType(),
        CachePrefixType(),
    ]

    private let environment: [String: String]

    /// Nil while the provider's configuration has unknown values; it lasts as long as the process.
    private var client: AdminClient?

    /// Cancels the reads and plans in progress, by their IDs.
    private var cancellations: [Int: @Sendable () -> Void] = [:]
    private var nextCallID = 0

    init(environment: [String: String]) { self.environment = environment }

    @Sendable nonisolated func respond(to path: String) -> UnaryCall.Handler? {
        switch path.trimmingPrefix("/tfplugin6.Provider/") {
        case "GetProviderSchema": handler { (_: Empty) in Self.schema }
        case "ValidateProviderConfig": handler { (_: Empty) in Empty() }
        case "ConfigureProvider": handler { try await self.configure($0) }
        case "ValidateResourceConfig":
            handler { (request: ValidateRequest) in
                try await self.lifecycle(of: request.typeName).validate(request)
            }
        case "UpgradeResourceState":
            handler { (request: UpgradeRequest) in
                try await self.lifecycle(of: request.typeName).upgrade(request)
            }
        case "ImportResourceState":
            handler { (request: ImportRequest) in
                try await self.lifecycle(of: request.typeName).importState(request)
            }
        case "ReadResource":
            handler { (request: ReadRequest) in
                try await self.interruptible {
                    try await self.lifecycle(of: request.typeName).read(request)
                }
            }
        case "PlanResourceChange":
            handler { (request: PlanRequest) in
                try await self.interruptible {
                    try await self.lifecycle(of: request.typeName).plan(request)
                }
            }
        // It is not interrupted, so that the state gets every resource that was created.
        case "ApplyResourceChange":
            handler { (request: ApplyChangeRequest) in
                try await self.lifecycle(of: request.typeName).apply(request)
            }
        case "StopProvider": handler { (_: Empty) in await self.interrupt() }
        default: nil
        }
    }

    private nonisolated func handler<Request: WireMessage>(
        _ body: @escaping @Sendable (Request) async throws -> some WireMessage
    ) -> UnaryCall.Handler {
        { try await body(Request(decoding: $0)).encoded }
    }

    private static var schema: SchemaResponse {
        SchemaResponse(
            provider: Schema(ProviderSettings.summary, ProviderSettings.attributes),
            resourceSchemas: resources.map {
                SchemaEntry(key: $0.typeName, value: Schema($0.description, $0.schema))
            },
            serverCapabilities: ServerCapabilities(plansDestroy: true, isSchemaCallOptional: true)
        )
    }

    /// Does not connect, so that a plan can create the cluster and its resources together.
    private func configure(_ request: ConfigureRequest) async throws -> DiagnosticsResponse {
        let block = try Object(request.config) ?? [:]
        let former = client.take()
        await former?.shutdown()
        guard Value.map(block.attributes).isKnown else { return DiagnosticsResponse() }
        do throws(Problem) {
            let settings = ProviderSettings(block: block, environment: environment)
            client = AdminClient(try settings.configuration())
            return DiagnosticsResponse()
        } catch {
            return DiagnosticsResponse(diagnostics: [error.asError])
        }
    }

    private func lifecycle(of typeName: String) throws(DecodeError) -> ResourceLifecycle {
        guard let type = Self.resources.first(where: { $0.typeName == typeName }) else {
            throw .malformed("unknown resource type")
        }
        return ResourceLifecycle(type: type, client: client)
    }

    /// Runs a call that changes nothing, and cancels it if Terraform is interrupted.
    private func interruptible<Response: Sendable>(
        _ body: @escaping @Sendable () async throws -> Response
    ) async throws -> Response {
        let (id, task) = (nextCallID, Task { try await body() })
        nextCallID += 1
        cancellations[id] = { task.cancel() }
        defer { cancellations[id] = nil }
        return try await withTaskCancellationHandler {
            try await task.value
        } onCancel: {
            task.cancel()
        }
    }

    private func interrupt() -> Empty {
        for cancel in cancellations.values { cancel() }
        return Empty()
    }
}
