public import MartletModel

/// What whoever has logged in may do.
public struct Permit: Sendable {
    private enum Extent: Sendable {
        case everything
        case keys([Role])
    }

    private let extent: Extent

    fileprivate init(_ user: AccessUser?, in table: AccessTable) {
        guard let user, !user.isRoot else {
            extent = .everything
            return
        }
        extent = .keys(user.roles.compactMap { table.role(named: $0) })
    }

    /// Covers the keys with these prefixes, for a caller that is not one of the keyspace's users.
    public init(readable: [ByteSlice], writable: [ByteSlice]) {
        func permission(_ kind: Permission.Kind, _ prefix: ByteSlice) -> Permission {
            var end = prefix.array
            while end.last == .max { end.removeLast() }
            end.append(end.popLast().map { $0 + 1 } ?? 0)
            return Permission(permType: kind, key: prefix, rangeEnd: ByteSlice(end))
        }
        let all = readable.map { permission(.read, $0) } + writable.map { permission(.write, $0) }
        extent = .keys([Role(name: "", permissions: all)])
    }

    public var isUnlimited: Bool {
        if case .everything = extent { true } else { false }
    }

    /// For what concerns the whole keyspace, and its users.
    public func checkAll() throws(AccessRefusal) {
        guard isUnlimited else { throw .permissionDenied }
    }

    /// For a range as requests name it; an empty end means the one key.
    public func checkRead(_ key: ByteSlice, _ rangeEnd: ByteSlice = .empty) throws(AccessRefusal) {
        guard covers(key, rangeEnd, \.readable) else { throw .permissionDenied }
    }

    public func checkWrite(_ key: ByteSlice, _ rangeEnd: ByteSlice = .empty) throws(AccessRefusal) {
        guard covers(key, rangeEnd, \.writable) else { throw .permissionDenied }
    }

    /// For many keys, of which `next` finds the first from one on: it is asked once for each range of
    /// the permissions, not for each key.
    public func checkRead(allOf next: (ByteSlice) -> ByteSlice?) throws(AccessRefusal) {
        guard coversAll(next, \.readable) else { throw .permissionDenied }
    }

    public func checkWrite(allOf next: (ByteSlice) -> ByteSlice?) throws(AccessRefusal) {
        guard coversAll(next, \.writable) else { throw .permissionDenied }
    }

    private func covers(
        _ key: ByteSlice,
        _ rangeEnd: ByteSlice,
        _ cover: (Role) -> KeyCover
    ) -> Bool {
        guard case .keys(let roles) = extent else { return true }
        guard !rangeEnd.isEmpty else { return roles.contains { cover($0).span(with: key) != nil } }
        let wanted = KeySpan(key: key, rangeEnd: rangeEnd)
        var position = key
        while let span = Self.longestSpan(with: position, of: roles, cover) {
            guard let end = span.upper, !wanted.ends(by: end) else { return true }
            position = end
        }
        return false
    }

    private func coversAll(
        _ next: (ByteSlice) -> ByteSlice?,
        _ cover: (Role) -> KeyCover
    ) -> Bool {
        guard case .keys(let roles) = extent else { return true }
        var position = ByteSlice.empty
        while let key = next(position) {
            guard let span = Self.longestSpan(with: key, of: roles, cover) else { return false }
            guard let end = span.upper else { return true }
            position = end
        }
        return true
    }

    /// What one role leaves out another may allow.
    private static func longestSpan(
        with key: ByteSlice,
        of roles: [Role],
        _ cover: (Role) -> KeyCover
    ) -> KeySpan? {
        let spans = roles.compactMap { cover($0).span(with: key) }
        return spans.first { $0.upper == nil }
            ?? spans.max { ($0.upper ?? key) < ($1.upper ?? key) }
    }
}

extension AccessTable {
    /// What the login allows: everything while authentication is off.
    public func permit(for login: Login) throws(AccessRefusal) -> Permit {
        guard isEnabled, login != .server else { return Permit(nil, in: self) }
        guard login != .none else { throw .notLoggedIn }
        guard let user = user(of: login) else { throw .loginEnded }
        return Permit(user, in: self)
    }
}
