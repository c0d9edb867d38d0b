internal import HTTPTypes
internal import Hummingbird
internal import MartletAPIKit
internal import MartletAdministration
internal import MartletBytes
internal import MartletClientCore
internal import MartletCredentials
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
        table.add(.patch, "acls", query: ["tenant"]) { request, caller in
            let (update, tenant) = try await (request.body(ACLUpdate.self), request.tenant)
            let (added, removed) = (update.add ?? [], update.remove ?? [])
            // The cluster validates new ACLs, and a stored one can be removed whatever its user is.
            for acl in added + removed { try acl.validateResource() }
            var counts = ["added": 0, "removed": 0]
            if !added.isEmpty {
                let operation = AddACLsRequest(tenant: tenant, acls: added.map(\.message))
                counts["added"] = try await caller.client.perform(operation).acls.count
            }
            if !removed.isEmpty {
                let operation = RemoveACLsRequest(tenant: tenant, acls: removed.map(\.message))
                counts["removed"] = try await caller.client.perform(operation).acls.count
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
        table.add(.delete, "users/{name}") { request, caller in
            try await caller.client.perform(DeleteUserRequest(name: request.path()))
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
