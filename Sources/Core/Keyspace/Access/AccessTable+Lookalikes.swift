public import MartletModel

extension AccessTable {
    /// Rejects a change that names a user or role by a canonically equivalent name with other bytes.
    ///
    /// ``apply(_:)`` equates such names, as it did in earlier releases, so proposers check first
    /// (docs/design/access-control.md).
    public func lookalikeRefusal(of change: AccessChange.Change) -> AccessRefusal? {
        let (user, role) = change.existingNames
        if let user, self.user(named: user) == nil, users.contains(where: { $0.name == user }) {
            return .userNotFound
        }
        guard let role, permissions(of: role) == nil, self.role(named: role) != nil else {
            return nil
        }
        return .roleNotFound
    }
}

extension AccessChange.Change {
    /// The user and the role that must exist for the change to succeed.
    public var existingNames: (user: String?, role: String?) {
        switch self {
        case .enable, .disable, .addUser, .addRole: (nil, nil)
        case .deleteUser(let request): (request.name, nil)
        case .changePassword(let request): (request.name, nil)
        case .grantRole(let request): (request.user, request.role)
        case .revokeRole(let request): (request.name, request.role)
        case .deleteRole(let request): (nil, request.role)
        case .grantPermission(let request): (nil, request.name)
        case .revokePermission(let request): (nil, request.role)
        }
    }
}
