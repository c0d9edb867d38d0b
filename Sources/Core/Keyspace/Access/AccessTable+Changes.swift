public import MartletModel

/// What etcd's Auth service changes, with its checks in its order.
///
/// Whatever changes something raises the revision by one; what is so already, like a role that is granted
/// again, does not.
extension AccessTable {
    /// Carries out a change; one that is refused changes nothing.
    public mutating func apply(_ change: AccessChange) throws(AccessRefusal) {
        var changed = self
        try changed.carryOut(change)
        let byteCount = changed.byteCount
        guard byteCount <= AccessLimits.bytesMax || byteCount <= self.byteCount else {
            throw .tooMany
        }
        self = changed
    }

    private mutating func carryOut(_ change: AccessChange) throws(AccessRefusal) {
        switch change.change {
        case .enable: try enable(change.tokenKey)
        case .disable: disable()
        case .addUser(let request): try add(request, change.credential)
        case .deleteUser(let request): try deleteUser(request.name)
        case .changePassword(let request): try changePassword(of: request.name, change.credential)
        case .grantRole(let request): try grant(request.role, to: request.user)
        case .revokeRole(let request): try revoke(request.role, from: request.name)
        case .addRole(let request): try addRole(request.name)
        case .deleteRole(let request): try deleteRole(request.role)
        case .grantPermission(let request): try grant(request.perm, to: request.name)
        case .revokePermission(let request): try revoke(request)
        case nil: try bring(change.tokenKey)
        }
    }

    private mutating func enable(_ tokenKey: ByteSlice) throws(AccessRefusal) {
        guard !isEnabled else { return }
        guard let root = user(named: Self.root) else { throw .rootUserMissing }
        guard root.isRoot else { throw .rootRoleMissing }
        isEnabled = true
        self.tokenKey = tokenKey.compacted
    }

    /// A keyspace that was restored is enabled and has no key; the first who logs in brings one.
    ///
    /// Whoever does so may be anybody, so it enables nothing: `root` may have disabled it meanwhile.
    private mutating func bring(_ tokenKey: ByteSlice) throws(AccessRefusal) {
        guard !tokenKey.isEmpty else { throw .malformed }
        if isEnabled, self.tokenKey.isEmpty { self.tokenKey = tokenKey.compacted }
    }

    /// All tokens end with it.
    private mutating func disable() {
        guard isEnabled else { return }
        isEnabled = false
        tokenKey = .empty
        revision += 1
    }
}

// Users.
extension AccessTable {
    private mutating func add(
        _ request: AuthUserAddRequest,
        _ credential: UserCredential?
    ) throws(AccessRefusal) {
        guard !request.name.isEmpty else { throw .userNameEmpty }
        guard !users.contains(where: { $0.name == request.name }) else { throw .userExists }
        let hasPassword = request.options?.noPassword != true
        guard credential != nil || !hasPassword else { throw .malformed }
        revision += 1
        users.append(
            AccessUser(
                login: revision,
                name: request.name,
                credential: hasPassword ? credential?.compacted : nil
            )
        )
    }

    private mutating func deleteUser(_ name: String) throws(AccessRefusal) {
        guard !isEnabled || name != Self.root else { throw .invalidManagement }
        users.remove(at: try place(ofUser: name))
        revision += 1
    }

    /// Who logged in with the old password must log in again; who has none gets none.
    private mutating func changePassword(
        of name: String,
        _ credential: UserCredential?
    ) throws(AccessRefusal) {
        let place = try place(ofUser: name)
        guard let credential else { throw .malformed }
        var user = users.remove(at: place)
        revision += 1
        user.login = revision
        if user.credential != nil { user.credential = credential.compacted }
        users.append(user)
    }

    private mutating func grant(_ role: String, to name: String) throws(AccessRefusal) {
        let place = try place(ofUser: name)
        guard role == Self.root || self.role(named: role) != nil else { throw .roleNotFound }
        guard !users[place].roles.contains(role) else { return }
        users[place].roles.put(role, by: \.self)
        revision += 1
    }

    private mutating func revoke(_ role: String, from name: String) throws(AccessRefusal) {
        guard !isEnabled || name != Self.root || role != Self.root else { throw .invalidManagement }
        let place = try place(ofUser: name)
        guard users[place].roles.contains(role) else { throw .roleNotGranted }
        users[place].roles.removeAll { $0 == role }
        revision += 1
    }

    private func place(ofUser name: String) throws(AccessRefusal) -> Int {
        guard let place = users.firstIndex(where: { $0.name == name }) else { throw .userNotFound }
        return place
    }
}

// Roles.
extension AccessTable {
    private mutating func addRole(_ name: String) throws(AccessRefusal) {
        guard !name.isEmpty else { throw .roleNameEmpty }
        guard role(named: name) == nil else { throw .roleExists }
        roles.put(Role(name: name), by: \.name)
        revision += 1
    }

    private mutating func deleteRole(_ name: String) throws(AccessRefusal) {
        guard !isEnabled || name != Self.root else { throw .invalidManagement }
        guard role(named: name) != nil else { throw .roleNotFound }
        roles.removeAll { $0.name == name }
        for place in users.indices where users[place].roles.contains(name) {
            users[place].roles.removeAll { $0 == name }
        }
        revision += 1
    }

    /// A permission on the same range is replaced.
    private mutating func grant(
        _ permission: Permission?,
        to name: String
    ) throws(AccessRefusal) {
        guard let permission else { throw .permissionNotGiven }
        guard permission.hasKeys else { throw .invalidManagement }
        guard let role = role(named: name) else { throw .roleNotFound }
        var permissions = role.permissions
        if let place = permissions.firstIndex(where: { $0.hasRange(of: permission) }) {
            permissions[place].permType = permission.permType
        } else {
            guard permissions.count < AccessLimits.permissionsOfRoleMax else { throw .tooMany }
            let place = permissions.firstIndex { $0.key > permission.key }
            permissions.insert(permission.compacted, at: place ?? permissions.endIndex)
        }
        roles.put(Role(name: name, permissions: permissions), by: \.name)
        revision += 1
    }

    private mutating func revoke(
        _ request: AuthRoleRevokePermissionRequest
    ) throws(AccessRefusal) {
        guard let role = role(named: request.role) else { throw .roleNotFound }
        let revoked = Permission(key: request.key, rangeEnd: request.rangeEnd)
        let left = role.permissions.filter { !$0.hasRange(of: revoked) }
        guard left.count < role.permissions.count else { throw .permissionNotGranted }
        roles.put(Role(name: request.role, permissions: left), by: \.name)
        revision += 1
    }
}

extension Permission {
    /// Whether there can be a key in its range.
    fileprivate var hasKeys: Bool {
        !key.isEmpty && (rangeEnd.isEmpty || rangeEnd == "\0" || key < rangeEnd)
    }

    fileprivate func hasRange(of other: Permission) -> Bool {
        key == other.key && rangeEnd == other.rangeEnd
    }

    /// With bytes of its own, as it outlives the request.
    var compacted: Permission {
        Permission(permType: permType, key: key.compacted, rangeEnd: rangeEnd.compacted)
    }
}

extension UserCredential {
    /// The same.
    var compacted: UserCredential {
        UserCredential(
            mechanism: mechanism,
            iterations: iterations,
            salt: salt.compacted,
            storedKey: storedKey.compacted,
            serverKey: serverKey.compacted
        )
    }
}
