public import MartletModel

/// A table out as the records of a snapshot, and back.
extension AccessTable {
    /// Nothing of a table that was never changed.
    ///
    /// The key that signs tokens stays in the cluster: whoever has it is let in as anybody.
    public func records(withTokenKey: Bool) -> [AccessRecord] {
        guard self != AccessTable() else { return [] }
        let settings = AccessSettings(
            revision: revision,
            isEnabled: isEnabled,
            tokenKey: withTokenKey ? tokenKey : .empty
        )
        return [AccessRecord(record: .settings(settings))]
            + users.map { AccessRecord(record: .user($0)) }
            + roles.map {
                AccessRecord(record: .role(AccessRole(name: $0.name, permissions: $0.permissions)))
            }
    }

    /// Adds the next record; one that no table can have written is refused.
    public mutating func restore(_ record: AccessRecord) throws(AccessRefusal) {
        switch record.record {
        case .settings(let settings):
            guard (1...AccessLimits.revisionMax).contains(settings.revision), self == AccessTable()
            else {
                throw .malformed
            }
            revision = settings.revision
            isEnabled = settings.isEnabled
            tokenKey = settings.tokenKey.compacted
        case .user(let user):
            guard user.login > users.last?.login ?? Login.ended.number, user.login <= revision
            else { throw .malformed }
            users.append(user)
        case .role(let role):
            guard roles.last.map({ $0.name < role.name }) ?? true else { throw .malformed }
            roles.append(Role(name: role.name, permissions: role.permissions))
        case nil: throw .malformed
        }
    }
}

// Records from outside the cluster.
extension AccessTable {
    public var isWithinLimits: Bool { byteCount <= AccessLimits.bytesMax }

    /// Whether the user `root` has the role `root`, as enabled authentication requires.
    public var hasRootUser: Bool { user(named: Self.root)?.isRoot == true }

    /// Adds the next record of an imported snapshot, without any key for signing tokens.
    public mutating func `import`(_ record: AccessRecord) throws(AccessRefusal) {
        var record = record
        switch record.record {
        case .settings(var settings):
            settings.tokenKey = .empty
            record.record = .settings(settings)
        case .user(var user):
            guard !user.name.isEmpty, user.credential?.isOversized != true else { throw .malformed }
            user.credential = user.credential?.compacted
            user.roles.sort()
            guard zip([""] + user.roles, user.roles).allSatisfy({ $0 < $1 }) else {
                throw .malformed
            }
            record.record = .user(user)
        case .role(var role):
            guard role.permissions.count <= AccessLimits.permissionsOfRoleMax else {
                throw .tooMany
            }
            role.permissions = role.permissions.map(\.compacted)
            record.record = .role(role)
        case nil: break
        }
        try restore(record)
    }
}

extension UserCredential {
    fileprivate var isOversized: Bool {
        salt.count + storedKey.count + serverKey.count > AccessLimits.credentialBytesMax
    }
}

extension AccessTable {
    /// What a hash of the keyspace takes of it, so that nodes see where they differ; nothing if there is
    /// nothing.
    public func write(into writer: inout ByteWriter) {
        guard self != AccessTable() else { return }
        writer.integer(revision)
        writer.byte(isEnabled ? 1 : 0)
        for user in users {
            writer.integer(user.login)
            for name in [user.name] + user.roles { writer.lengthPrefixed(ByteSlice(name)) }
        }
        for role in roles {
            writer.lengthPrefixed(ByteSlice(role.name))
            for permission in role.permissions {
                writer.integer(permission.permType.number)
                writer.lengthPrefixed(permission.key)
                writer.lengthPrefixed(permission.rangeEnd)
            }
        }
    }
}
