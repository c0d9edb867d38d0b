import MartletAdminClient
import MartletResources

/// `martlet_user`.
///
/// The state has no password to compare, so each plan asks the cluster whether the configured one is set.
struct UserType: CollectedType {
    typealias Resource = UserResource

    private static let version = "password_version"

    let noun = "user"
    let summary = "A user that logs in with a password."

    let attributes: [Attribute] =
        [.tenant] + UserResource.fields + [
            Attribute(
                version,
                .integer(1...Int64.max),
                .computed,
                "Starts at 1, and increases whenever the provider changes the password."
            )
        ]

    func validate(_ config: Object) throws(Problem) {
        if let name = config["name"].string {
            try Problem.check("name") { try UserResource(name: name).validate() }
        }
        if let password = config["password"].string {
            try Problem.check("password") { try UserResource.validate(password: password) }
        }
    }

    func review(_ change: inout ResourceChange, _ client: AdminClient?) async throws {
        let password = change.config["password"]
        guard let prior = change.prior else {
            change.planned[Self.version] = .integer(1)
            guard password == .null else { return }
            throw Problem(
                "A new user needs a password",
                "Certificates and tokens need no user: name their logins in admins and ACLs.",
                attribute: "password"
            )
        }
        guard password != .null else { return }
        if let client, let text = password.string {
            var desired = TenantResource(name: prior.tenant)
            desired.users = [UserResource(name: prior.name, password: text)]
            if try await client.plan(desired).changes.isEmpty { return }
        }
        change.planned[Self.version] = .unknown
    }

    func read(_ state: Object, _ client: AdminClient) async throws -> Object? {
        _ = try await client.visibleTenant(state.tenant)
        guard try await client.find(UserResource.self, state.name, in: state.tenant) != nil else {
            return nil
        }
        return [Self.version: .integer(state[Self.version].integer ?? 1)]
    }

    func update(
        _ change: ResourceChange,
        from prior: Object,
        _ client: AdminClient
    ) async throws -> Object {
        guard let password = change.config["password"].string else { return prior }
        try await client.setPassword(password, of: prior.name, in: prior.tenant)
        return [Self.version: .integer((prior[Self.version].integer ?? 1) &+ 1)]
    }

    func deletionTarget(_ state: Object) -> Deletable? {
        .user(state.name, tenant: state.tenant)
    }
}
