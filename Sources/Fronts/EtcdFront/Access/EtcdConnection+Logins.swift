internal import Access
internal import Bytes
internal import EtcdWire
internal import Groups
internal import HTTP2Wire
internal import Keyspace
internal import KeyspaceModel
internal import Model

/// Who makes a call, by its headers, and whether he may.
extension EtcdConnection {
    /// The login of whoever calls; none in a keyspace without users.
    ///
    /// Whoever must have logged in and has not learns nothing else, not even what is wrong with the
    /// request.
    func login(for method: EtcdMethod, in group: GroupID) throws(GRPCStatus) -> Login {
        let right = method.right
        let group = right == .rootOfCluster ? .defaultKeyspace : group
        // Also while authentication is off: other nodes may know that it is on, and by the time that the
        // call is served, this one does.
        guard let machine = front.shard.keyspace(group), machine.hasUsers else { return .none }
        let access = machine.keyspace.access
        let login =
            token.map { front.login(by: $0, in: group, access) } ?? certifiedLogin(group, access)
        guard right != .none else { return login }
        // Other nodes know the user already. What he does is held against the users as of then.
        if right == .login, login.number > access.revision { return login }
        do throws(KeyspaceError) {
            if right == .login {
                _ = try machine.keyspace.permit(for: login)
            } else {
                try machine.keyspace.authorizeAll(by: login)
            }
        } catch {
            let status = ErrorMapping.status(of: error)
            throw method.isOfRecipes ? .ofRecipe(status) : status
        }
        return login
    }

    /// Of the user whom the client's certificate names: he needs no password.
    private func certifiedLogin(_ group: GroupID, _ access: AccessTable) -> Login {
        if let certified, certified.group == group, certified.revision == access.revision {
            return certified.login
        }
        let user = certifiedName().flatMap { access.user(named: $0) }
        let login = Login(user?.login ?? 0)
        certified = (login, group, access.revision)
        return login
    }

    var token: ByteSlice? {
        let scheme: ByteSlice = "Bearer "
        guard let given = http.currentHeader("token") ?? http.currentHeader("authorization") else {
            return nil
        }
        let hasScheme = given.count > scheme.count && given[0..<scheme.count] == scheme
        return hasScheme ? given[scheme.count..<given.count] : given
    }

    /// Fails the call unless its login allows all that the transaction would do.
    func isAllowed(_ key: CallKey, _ request: TxnRequest) -> Bool {
        guard let machine = machine(key), machine.isGuarded else { return true }
        do throws(KeyspaceError) {
            try machine.keyspace.authorize(request, by: calls.login(of: key))
            return true
        } catch {
            fail(key, ErrorMapping.status(of: error))
            return false
        }
    }

    /// Fails the call unless its login allows everything in the keyspace.
    ///
    /// Looked at where something is done that no command does, and that nobody else checks: since
    /// the call's headers came, authentication may have been enabled.
    func isRoot(_ key: CallKey, in group: GroupID) -> Bool {
        guard let keyspace = front.shard.keyspace(group)?.keyspace else {
            fail(key, ErrorMapping.status(of: .unknownGroup))
            return false
        }
        do throws(KeyspaceError) {
            try keyspace.authorizeAll(by: calls.login(of: key))
            return true
        } catch {
            fail(key, ErrorMapping.status(of: error))
            return false
        }
    }

    /// Whether the caller may still read what a watch is about to tell.
    func mayHear(_ events: [Event], _ key: CallKey) -> Bool {
        guard !events.isEmpty, let machine = machine(key), machine.isGuarded else { return true }
        return (try? machine.keyspace.authorize(events, by: calls.login(of: key))) != nil
    }

    /// Why a watch may not be, as clients expect it in the answer.
    func refusal(of watch: WatchCreateRequest, _ key: CallKey) -> GRPCStatus? {
        guard let machine = machine(key), machine.isGuarded else { return nil }
        let range = RangeRequest(
            key: watch.key.isEmpty ? "\0" : watch.key,
            rangeEnd: watch.rangeEnd
        )
        do throws(KeyspaceError) {
            try machine.keyspace.authorize(range, by: calls.login(of: key))
            return nil
        } catch {
            return ErrorMapping.status(of: error)
        }
    }
}

extension EtcdFront {
    /// Whose token it is; `.ended` if it is nobody's, or no longer.
    func login(by token: ByteSlice, in group: GroupID, _ access: AccessTable) -> Login {
        let key = access.tokenKey
        if let login = tokens.login(by: token, in: group, signedBy: key, at: now) { return login }
        guard let sound = LoginToken(token, signedBy: key),
            shard.groupTime(group) <= sound.issuedAt + Int64(Limits.tokenNanoseconds / 1_000_000)
        else { return .ended }
        tokens.insert(sound.login, by: token, in: group, signedBy: key, at: now)
        return sound.login
    }
}
