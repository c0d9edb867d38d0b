internal import HTTPTypes
internal import Hummingbird
internal import MartletOperations
internal import MartletResources

/// The operations behind the routes that create and delete a resource.
protocol ServedResource: CollectedResource {
    associatedtype Deletion: AdminOperation

    /// `client` acts in the resource's tenant.
    func create(with client: NodeClient, as caller: Caller) async throws
    static func deletion(of name: String) throws -> Deletion
    static func plan(deleting name: String, as caller: Caller) async throws -> LossPlan

    /// Whether that plan can have a risk, so that a deletion needs it even if it is no dry run.
    static func isRisky(deleting name: String) -> Bool
}

extension ServedResource { static func isRisky(deleting name: String) -> Bool { false } }

extension RouteTable {
    mutating func addChanges<Resource: ServedResource>(of type: Resource.Type) {
        let query = Resource.takesTenant ? ["tenant"] : []
        add(.post, Resource.collection, query: query, takes: Resource.self) { request, caller in
            let resource = try await request.body(Resource.self)
            try await resource.create(
                with: caller.client(forTopicsOf: request["tenant"]),
                as: caller
            )
            return try .created(resource.name)
        }
        add(.delete, Resource.collection + "/{name}", query: Consent.parameters + query) {
            request,
            caller in
            let client = try await caller.client(forTopicsOf: request["tenant"])
            let name = try request.path()
            let (deletion, consent) = try (Resource.deletion(of: name), Consent(request))
            if consent.isDryRun || Resource.isRisky(deleting: name) {
                try await client.perform(DryRun(deletion))
                var plan = try await Resource.plan(deleting: name, as: caller)
                guard try consent.approve(&plan) else { return try .plan(plan) }
            }
            _ = try await client.perform(deletion)
            return .done
        }
    }
}
