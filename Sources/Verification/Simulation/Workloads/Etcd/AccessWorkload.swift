internal import Access
internal import Bytes
internal import Checkers
internal import EtcdWire
internal import Groups
internal import Keyspace
internal import KeyspaceModel
internal import Model

/// Enables authentication and keeps changing users and roles.
final class AccessWorkload: SimulationComponent, Workload {
    let context: SimulationContext
    let host: NodeHost
    var nodes: [SimulatedNode] { host.cluster.nodes }
    var keyspaces: [ObservedKeyspace] { host.monitors.keyspaces.all }
    var reachableNodes: [Int] { host.cluster.reachableNodes.map(\.index) }
    private var accessOperator: AccessOperator

    init(_ host: NodeHost) {
        context = host.context
        self.host = host
        accessOperator = AccessOperator(host.options)
    }

    func start() {
        if options.accessPause > 0 { schedule(after: 200_000_000) { self.changeAccess() } }
    }
}

/// Makes the users of a keyspace, has everybody log in, and goes on changing what they may do.
///
/// It goes by what a node has, which may be behind: then it asks for what is so already, or does so with a
/// login that has ended, and is refused.
struct AccessOperator {
    /// All keys there are.
    private static let all = Permission(permType: .readWrite, key: "\0", rangeEnd: "\0")

    private var random: SeededGenerator
    private let guestKeyCount: Int
    private let pause: UInt64

    init(_ options: SimulationOptions) {
        random = SeededGenerator(seed: options.seed, subsystem: "operator of users")
        guestKeyCount = options.guestKeyCount
        pause = options.accessPause
    }

    mutating func nextPause() -> UInt64 { random.between(pause / 4...pause * 2) }

    mutating func anyNode(of count: Int) -> Int { random.below(count) }

    /// All that is missing, then that everybody must log in, then one change after the other.
    ///
    /// Of what is revoked by then, half is soon granted again.
    mutating func nextChanges(of access: AccessTable) -> [AccessChange] {
        let missing = missing(in: access)
        guard access.isEnabled else {
            guard missing.isEmpty else { return missing.map { change($0) } }
            return [AccessChange(change: .enable(AuthEnableRequest()), tokenKey: "key")]
        }
        if let first = missing.first, random.happens(permille: 500) { return [change(first)] }
        return [change(anyChange(of: access))]
    }

    /// Nobody compares passwords here, but each is another.
    private mutating func change(_ change: AccessChange.Change) -> AccessChange {
        AccessChange(
            change: change,
            credential: UserCredential(salt: ByteSlice("\(random.next())"))
        )
    }

    private func missing(in access: AccessTable) -> [AccessChange.Change] {
        ClientIdentity.User.allCases.flatMap { user in
            let name = user.rawValue
            let permissions = access.permissions(of: name)
            let known = access.user(named: name)
            var missing: [AccessChange.Change] = []
            if permissions == nil { missing.append(.addRole(AuthRoleAddRequest(name: name))) }
            if user == .keeper, permissions?.contains(Self.all) != true {
                missing.append(grant(Self.all, to: name))
            }
            if known == nil { missing.append(.addUser(AuthUserAddRequest(name: name))) }
            if known?.roles.contains(name) != true {
                missing.append(.grantRole(AuthUserGrantRoleRequest(user: name, role: name)))
            }
            return missing
        }
    }

    /// Never takes from root or the keeper what they may, nor gives the guest more than its keys.
    private mutating func anyChange(of access: AccessTable) -> AccessChange.Change {
        let guest = ClientIdentity.User.guest.rawValue
        let keeper = ClientIdentity.User.keeper.rawValue
        switch random.below(100) {
        case 0..<40: return grant(anyRange(), to: guest)
        case 40..<55: return revocation(from: guest, access) ?? grant(anyRange(), to: guest)
        case 55..<70:
            let user = random.pick(ClientIdentity.User.allCases)
            return .changePassword(AuthUserChangePasswordRequest(name: user.rawValue))
        case 70..<75: return .revokeRole(AuthUserRevokeRoleRequest(name: guest, role: guest))
        case 75..<80: return .deleteRole(AuthRoleDeleteRequest(role: guest))
        case 80..<90: return grant(anyRange(), to: keeper)
        default: return revocation(from: keeper, access) ?? grant(anyRange(), to: keeper)
        }
    }

    private func grant(_ permission: Permission, to role: String) -> AccessChange.Change {
        .grantPermission(AuthRoleGrantPermissionRequest(name: role, perm: permission))
    }

    private mutating func revocation(
        from role: String,
        _ access: AccessTable
    ) -> AccessChange.Change? {
        let granted = access.permissions(of: role)?.filter { $0 != Self.all } ?? []
        guard !granted.isEmpty else { return nil }
        let permission = random.pick(granted)
        return .revokePermission(
            AuthRoleRevokePermissionRequest(
                role: role,
                key: permission.key,
                rangeEnd: permission.rangeEnd
            )
        )
    }

    /// One of the guest's keys, or several.
    private mutating func anyRange() -> Permission {
        let first = random.below(guestKeyCount)
        let end = random.between(first + 1...guestKeyCount)
        let isSingle = random.happens(permille: 200)
        return Permission(
            permType: random.pick([.readWrite, .readWrite, .readWrite, .read, .write]),
            key: SimulatedClient.key(first),
            rangeEnd: isSingle ? .empty : SimulatedClient.key(end)
        )
    }
}

extension AccessWorkload {
    func changeAccess() {
        guard isFaulty else { return }
        schedule(after: accessOperator.nextPause()) { self.changeAccess() }
        let place = accessOperator.anyNode(of: nodes.count)
        let group = keyspaces[SimulationOptions.guardedKeyspace].group
        guard let running = nodes[place].process?.home, nodes[place].pausedUntil <= now,
            let access = running.shard.keyspace(group)?.keyspace.access
        else { return }
        let root = access.user(named: ClientIdentity.User.root.rawValue).map { Login($0.login) }
        running.shard.advance(to: nodes[place].clock.reading(at: now))
        for change in accessOperator.nextChanges(of: access) {
            log("node \(nodes[place].id) proposes \(change)")
            mark(.accessChanged)
            running.shard.propose(
                .changeAccess,
                body: change.encoded,
                to: group,
                by: access.isEnabled ? root ?? .none : .none,
                for: Self.accessOperatorWaiter
            )
        }
        nodes[place].process?.home.requestTurn()
    }

    /// Of whose answers nobody waits: what counts is what the replicas come to.
    private static let accessOperatorWaiter = DirectCaller.anonymous.waiter()
}
