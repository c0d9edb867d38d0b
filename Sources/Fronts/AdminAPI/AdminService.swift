public import Hummingbird
public import MartletNodeRuntime
public import MartletOperations
public import MartletServices

/// The admin API under `/api/v1`, as its `OpenAPIDocument` describes it.
///
/// It only authenticates. Each route then uses a `NodeClient` as that caller, whose operations and
/// calls are authorized, limited and audited beneath it.
public struct AdminService: HTTPService {
    public struct Options: Sendable {
        let nodeName: String
        let version: String

        /// Creates the options of one node.
        ///
        /// - Parameters:
        ///   - nodeName: The node's name.
        ///   - version: The program's version.
        public init(nodeName: String, version: String) {
            self.nodeName = nodeName
            self.version = version
        }
    }

    private let options: Options
    private let authenticator: Authenticator
    private let largeWork: LargeWorkQueue
    private let backups: BackupJobs?
    private let schemas: SchemaRegistry?
    private let services: [any APIRoutes]

    public init(
        _ authenticator: Authenticator,
        _ options: Options,
        largeWork: LargeWorkQueue,
        backups: BackupJobs? = nil,
        schemas: SchemaRegistry? = nil,
        services: [any APIRoutes] = []
    ) {
        self.largeWork = largeWork
        self.backups = backups
        self.options = options
        self.authenticator = authenticator
        self.schemas = schemas
        self.services = services
    }

    public func addRoutes(to router: Hummingbird.Router<HTTPContext>) {
        routes.install(in: router)
    }

    public var routes: RouteTable {
        var table = RouteTable(authenticator)
        SessionRoutes(authenticator: authenticator, options: options).add(to: &table)
        ClusterRoutes.add(to: &table)
        MemberRoutes.add(to: &table)
        TopicRoutes.add(to: &table)
        MessageRoutes.add(to: &table, schemas: schemas, largeWork: largeWork)
        GroupRoutes.add(to: &table)
        QueueRoutes.add(to: &table)
        KeyspaceRoutes.add(to: &table)
        TrashRoutes.add(to: &table)
        KeyRoutes.add(to: &table)
        TenantRoutes.add(to: &table)
        AccessRoutes.add(to: &table)
        AuditRoutes.add(to: &table, largeWork: largeWork)
        let cache = services.lazy.compactMap { $0 as? any CachePrefixService }.first
        ApplyRoutes.add(to: &table, cache: cache)
        BackupRoutes.add(to: &table, jobs: backups)
        DiagnosticsRoutes.add(to: &table)
        for service in services { service.add(to: &table) }
        let document = OpenAPIDocument(table.routes)
        table.addOpen(.get, "openapi.json") { _ in try document.response() }
        return table
    }
}
