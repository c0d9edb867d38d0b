internal import MartletController
public import MartletCryptography
internal import MartletEnvironment
internal import MartletHost
public import MartletModel
internal import MartletNodeRuntime

extension ListUsersRequest: AdminOperation {
    public var action: String { "ListUsers" }
    public var freshness: MetadataFreshness { .currentIfAvailable }

    public func plan(in context: OperationContext) throws -> Plan<[UserSummary]> {
        let (authority, image) = (context.authority, context.image)
        guard authority.allows(.describe, .cluster) else { throw OperationError.permissionDenied }
        let users = image.users.users.compactMap { user in
            authority.visibleName(of: user.name, in: image.tenancy).map {
                UserSummary(user, named: $0)
            }
        }
        return Plan(users)
    }
}

extension SetUserRequest: AdminOperation {
    public var action: String { "SetUser" }

    public func plan(in context: OperationContext) throws -> Plan<Void> {
        let stored = try context.storedName(ofUser: name)
        try context.checkHasNoPassword(stored)
        let parsed = credentials.compactMap { SCRAMCredential($0) }
        guard !parsed.isEmpty, parsed.count == credentials.count else {
            throw OperationError(.credentialMalformed(name))
        }
        let present = context.image.users[stored]?.credentials.map(\.mechanism) ?? []
        // The old password must not stay valid under another mechanism.
        let change = ChangeCredentials(
            of: name,
            parsed,
            removed: present.filter { !parsed.map(\.mechanism).contains($0) }
        )
        return try change.plan(
            for: stored,
            if: isNew ? .userIsNew : .userExists,
            shownAs: name,
            in: context
        )
    }
}

extension DeleteUserRequest: AdminOperation {
    public var action: String { "DeleteUser" }

    public func plan(in context: OperationContext) throws -> Plan<Void> {
        let stored = try context.storedName(ofUser: name)
        let tenancy = context.image.tenancy
        let owner = tenancy.owner(of: stored) ?? tenancy.defaultTenant
        if let error = context.passwordError(inUser: stored, of: owner) { throw error }
        guard context.image.level ?? .newest >= .safeDefaults else {
            throw OperationError(
                .failedPrecondition,
                "deleting a user needs feature level \(FeatureLevel.safeDefaults); finish the upgrade, and "
                    + "until then end its access with 'martlet user password', 'martlet acl remove' and "
                    + "'martlet user revoke'"
            )
        }
        let record = ClusterRecord.ownerDeleted(
            .user(stored),
            at: context.node.wallClock.milliseconds
        )
        if case .refused(.userNotFound) = context.image.preview(record) {
            throw OperationError(
                .notFound,
                "no user \(name.clipped); see martlet user list. To end access that comes only from a "
                    + "token's groups or from rules for *, add a deny rule"
            )
        }
        return Plan(record, "user \(name)") { _, _ in }
    }
}

/// Sets and removes single credentials of a user of the caller's tenant; it keeps its grants without any.
public struct ChangeCredentials: AdminOperation {
    private let name: String
    private let credentials: [SCRAMCredential]
    private let removed: [SCRAMMechanism]

    public init(of name: String, _ credentials: [SCRAMCredential], removed: [SCRAMMechanism]) {
        self.name = name
        self.credentials = credentials
        self.removed = removed
    }

    public var action: String { "SetUser" }

    public func plan(in context: OperationContext) throws -> Plan<Void> {
        let stored = try context.tenant("").qualify(name)
        try context.checkHasNoPassword(stored)
        return try plan(for: stored, if: .none, shownAs: stored, in: context)
    }

    fileprivate func plan(
        for stored: String,
        if condition: UserChange.Condition,
        shownAs shown: String,
        in context: OperationContext
    ) throws -> Plan<Void> {
        // The controller checks these too, but only after they have been replicated, whatever their size.
        guard UserRecord.isSound(stored) else {
            throw OperationError(.userNameMalformed(stored.clipped))
        }
        guard credentials.count <= SCRAMMechanism.allCases.count, credentials.allSatisfy(\.isSound)
        else {
            throw OperationError(.credentialMalformed(stored))
        }
        let change = UserChange(
            name: stored,
            credentials: credentials,
            removed: removed,
            condition: condition,
            seed: context.node.random.bytes(32)
        )
        return Plan(.userChanged(change), "user \(shown)") { _, _ in }
    }
}

extension OperationContext {
    fileprivate func storedName(ofUser name: String) throws -> String {
        guard authority.isTenantAdmin,
            let stored = authority.storedName(of: name, in: image.tenancy)
        else {
            throw OperationError.denied("user \(Redaction.user(name))")
        }
        return stored
    }

    /// Rejects any colon in the name of a user with a password, unless the user exists or is restored.
    fileprivate func checkHasNoPassword(_ stored: String) throws {
        guard stored.contains(":"), image.users[stored] == nil, !authority.identity.has(.fullAccess)
        else { return }
        throw OperationError(
            .invalid,
            "invalid user name '\(Redaction.user(stored).clipped)': a colon ends the name in a login; "
                + "give the password separately"
        )
    }
}

extension UserSummary {
    fileprivate init(_ user: UserRecord, named name: String) {
        self.init(
            name: name,
            credentials: user.credentials.map {
                UserCredential(
                    mechanism: UInt32($0.mechanism.rawValue),
                    iterations: UInt32($0.iterations)
                )
            }
        )
    }
}
