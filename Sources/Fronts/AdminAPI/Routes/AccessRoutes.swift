internal import HTTPTypes
internal import Hummingbird
internal import MartletClientCore
internal import MartletCryptography
internal import MartletModel
internal import MartletOperations
internal import MartletResources

/// Users and ACLs.
enum AccessRoutes {
    private struct NewPassword: Codable { let password: String }

    private struct UserRow: Codable {
        let name: String
        let mechanisms: [String]

        init(_ user: UserSummary) {
            name = user.name
            mechanisms = user.credentials.compactMap {
                UInt8(exactly: $0.mechanism).flatMap(SCRAMMechanism.init(rawValue:))?.name
            }
        }
    }

    private struct ACLUpdate: Codable {
        let add: [ACLRule]?
        let remove: [ACLRule]?
    }

    private struct ACLCounts: Codable { var added = 0, removed = 0 }

    static func add(to table: inout RouteTable) {
        addUsers(to: &table)
        table.addList("acls", query: ["tenant"], by: \.description) { request, caller in
            try await caller.client.perform(ListACLsRequest(tenant: request.tenant)).acls.map(
                ACLRule.init
            )
        }
        let query = ["tenant"] + Consent.parameters
        table.add(.patch, "acls", query: query, takes: ACLUpdate.self, returns: ACLCounts.self) {
            request,
            caller in
            let (update, tenant) = try await (request.body(ACLUpdate.self), request.tenant)
            let (added, removed) = (update.add ?? [], update.remove ?? [])
            // The cluster validates new ACLs, and a stored one can be removed whatever its user is.
            for acl in added + removed { try acl.validateResource() }
            let addition = AddACLsRequest(tenant: tenant, acls: added.map(\.message))
            let removal = RemoveACLsRequest(tenant: tenant, acls: removed.map(\.message))
            if try Consent(request).isDryRun {
                if !added.isEmpty { try await caller.client.perform(DryRun(addition)) }
                try await caller.client.perform(DryRun(removal))
                let stored = try await caller.client.perform(ListACLsRequest(tenant: tenant))
                let named = Set(removed.map(\.normalized))
                let found = stored.acls.map(ACLRule.init).filter(named.contains)
                return try .plan(LossPlan(removing: found, tenant: stored.tenant))
            }
            var counts = ACLCounts()
            if !added.isEmpty {
                counts.added = try await caller.client.perform(addition).acls.count
            }
            if !removed.isEmpty {
                counts.removed = try await caller.client.perform(removal).acls.count
            }
            return try .json(counts)
        }
    }

    private static func addUsers(to table: inout RouteTable) {
        table.addList("users", by: \.name) { _, caller in
            try await caller.client.perform(ListUsersRequest()).map(UserRow.init)
        }
        table.addChanges(of: UserResource.self)
        table.add(.patch, "users/{name}", takes: NewPassword.self) { request, caller in
            let (name, body) = try await (request.path(), request.body(NewPassword.self))
            try await caller.setUser(name, password: body.password, isNew: false)
            return .done
        }
    }
}

extension UserResource: ServedResource {
    func create(with client: NodeClient, as caller: Caller) async throws {
        try await caller.setUser(name, password: password ?? initialPassword ?? "", isNew: true)
    }

    static func deletion(of name: String) -> DeleteUserRequest { DeleteUserRequest(name: name) }

    static func plan(deleting name: String, as caller: Caller) async throws -> LossPlan {
        let own = try await caller.client.perform(DescribeTenantRequest(name: ""))
        return LossPlan(deletingUser: name, callerTenant: own)
    }
}
