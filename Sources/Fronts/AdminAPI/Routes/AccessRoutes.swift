internal import HTTPTypes
internal import Hummingbird
internal import MartletAPIKit
internal import MartletAdministration
internal import MartletBytes
internal import MartletClientCore
internal import MartletCryptography
internal import MartletKeyspaceModel
internal import MartletNodeClient
internal import MartletResources

/// Users and ACLs.
enum AccessRoutes {
    private struct NewUser: Codable {
        let name: String
        let password: String
    }

    private struct NewPassword: Codable { let password: String }

    private struct UserRow: Encodable {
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

    static func add(to table: inout RouteTable) {
        addUsers(to: &table)
        table.add(.get, "acls", query: PageRequest.parameters + ["tenant"]) { request, caller in
            let (paging, tenant) = try (PageRequest(request), request.tenant)
            let all = try await caller.client.perform(ListACLsRequest(tenant: tenant)).acls
            let (acls, page) = paging.select(all.map(ACLRule.init), by: \.description)
            return try .json(page.with(acls))
        }
        table.add(.patch, "acls", query: ["tenant"] + Consent.parameters) { request, caller in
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
            var counts = ["added": 0, "removed": 0]
            if !added.isEmpty {
                counts["added"] = try await caller.client.perform(addition).acls.count
            }
            if !removed.isEmpty {
                counts["removed"] = try await caller.client.perform(removal).acls.count
            }
            return try .json(counts)
        }
    }

    private static func addUsers(to table: inout RouteTable) {
        table.add(.get, "users", query: PageRequest.parameters) { request, caller in
            let paging = try PageRequest(request)
            let (users, page) = paging.select(
                try await caller.client.perform(ListUsersRequest()),
                by: \.name
            )
            return try .json(page.with(users.map(UserRow.init)))
        }
        table.add(.post, "users") { request, caller in
            let user = try await request.body(NewUser.self)
            try await set(user.name, password: user.password, isNew: true, caller)
            return try .created(user.name)
        }
        table.add(.patch, "users/{name}") { request, caller in
            try await set(
                request.path(),
                password: request.body(NewPassword.self).password,
                isNew: false,
                caller
            )
            return .done
        }
        table.add(.delete, "users/{name}", query: Consent.parameters) { request, caller in
            let deletion = DeleteUserRequest(name: try request.path())
            if try Consent(request).isDryRun {
                try await caller.client.perform(DryRun(deletion))
                let own = try await caller.client.perform(DescribeTenantRequest(name: ""))
                return try .plan(LossPlan(deletingUser: deletion.name, callerTenant: own))
            }
            try await caller.client.perform(deletion)
            return .done
        }
    }

    private static func set(
        _ name: String,
        password: String,
        isNew: Bool,
        _ caller: Caller
    ) async throws {
        try UserResource.validate(password: password)
        try await caller.setUser(name, password: password, isNew: isNew)
    }
}

extension APIRequest {
    /// The tenant that the query names; an unset shell variable must not select the caller's own.
    fileprivate var tenant: String {
        get throws(APIError) {
            guard self["tenant"] != "" else {
                throw APIError(.invalidRequest, "tenant must not be empty")
            }
            return self["tenant"] ?? ""
        }
    }
}
