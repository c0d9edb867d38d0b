internal import MartletEtcdWire
internal import MartletKeyspace
internal import MartletModel

/// Creates users and roles in the default keyspace, enables authentication, and keeps changing
/// permissions and passwords.
///
/// It decides by the state of a random node, which may be behind, so some requests are rejected.
final class AccessWorkload: SimulationComponent, Workload {
    private typealias Request = (method: EtcdMethod, message: any WireMessage)

    private static let allKeys = Permission(permType: .readWrite, key: "\0", rangeEnd: "\0")
    private static let guest = ClientIdentity.User.guest.rawValue
    private static let keeper = ClientIdentity.User.keeper.rawValue

    let context: SimulationContext
    private let cluster: Cluster
    private let client: EtcdClient
    private var random: SeededGenerator

    init(_ network: ClientNetwork) {
        context = network.context
        cluster = network.cluster
        client = EtcdClient(network, name: "user administrator")
        random = SeededGenerator(seed: context.options.seed, subsystem: "operator of users")
    }

    func start() {
        let pause = options.accessPause
        if pause > 0 { schedule(after: 200_000_000) { self.sendNext(every: pause) } }
    }

    private func sendNext(every pause: UInt64) {
        guard isFaulty else { return }
        schedule(after: random.between(pause / 4...pause * 2)) { self.sendNext(every: pause) }
        let node = random.pick(cluster.nodes)
        guard node.isAwake(at: now), let access = node.keyspace(.defaultKeyspace)?.access else {
            return
        }
        for request in nextRequests(access) {
            mark(.accessChanged)
            client.send(request.method, request.message, to: node)
        }
    }

    /// Returns the missing setup, then the enabling of authentication, then one change at a time.
    private func nextRequests(_ access: AccessTable) -> [Request] {
        let missing = missingSetup(in: access)
        guard access.isEnabled else {
            return missing.isEmpty ? [(.authEnable, AuthEnableRequest())] : missing
        }
        if let first = missing.first, random.happens(permille: 500) { return [first] }
        return [randomChange(of: access)]
    }

    private func missingSetup(in access: AccessTable) -> [Request] {
        ClientIdentity.User.allCases.flatMap { user in
            let name = user.rawValue
            let permissions = access.permissions(of: name)
            let known = access.user(named: name)
            var missing: [Request] = []
            if permissions == nil { missing.append((.roleAdd, AuthRoleAddRequest(name: name))) }
            if user == .keeper, permissions?.contains(Self.allKeys) != true {
                missing.append(grant(Self.allKeys, to: name))
            }
            if known == nil {
                let request = AuthUserAddRequest(name: name, password: EtcdClient.password)
                missing.append((.userAdd, request))
            }
            if known?.roles.contains(name) != true {
                missing.append((.userGrantRole, AuthUserGrantRoleRequest(user: name, role: name)))
            }
            return missing
        }
    }

    /// Never reduces what root or the keeper may do, and never gives the guest more than its keys.
    private func randomChange(of access: AccessTable) -> Request {
        let (guest, keeper) = (Self.guest, Self.keeper)
        switch random.below(100) {
        case 0..<40: return grant(randomRange(), to: guest)
        case 40..<55: return revocation(from: guest, access) ?? grant(randomRange(), to: guest)
        case 55..<70:
            // Setting the same password again still invalidates the user's tokens.
            let name = random.pick(ClientIdentity.User.allCases).rawValue
            let request = AuthUserChangePasswordRequest(name: name, password: EtcdClient.password)
            return (.userChangePassword, request)
        case 70..<75: return (.userRevokeRole, AuthUserRevokeRoleRequest(name: guest, role: guest))
        case 75..<80: return (.roleDelete, AuthRoleDeleteRequest(role: guest))
        case 80..<90: return grant(randomRange(), to: keeper)
        default: return revocation(from: keeper, access) ?? grant(randomRange(), to: keeper)
        }
    }

    private func grant(_ permission: Permission, to role: String) -> Request {
        (.roleGrantPermission, AuthRoleGrantPermissionRequest(name: role, perm: permission))
    }

    private func revocation(from role: String, _ access: AccessTable) -> Request? {
        let granted = access.permissions(of: role)?.filter { $0 != Self.allKeys } ?? []
        guard let permission = granted.randomElement(using: &random) else { return nil }
        let request = AuthRoleRevokePermissionRequest(
            role: role,
            key: permission.key,
            rangeEnd: permission.rangeEnd
        )
        return (.roleRevokePermission, request)
    }

    /// Returns a permission on one or several of the guest's keys.
    private func randomRange() -> Permission {
        let first = random.below(options.guestKeyCount)
        let end = random.between(first + 1...options.guestKeyCount)
        let isSingle = random.happens(permille: 200)
        return Permission(
            permType: random.pick([.readWrite, .readWrite, .readWrite, .read, .write]),
            key: SimulatedClient.key(first),
            rangeEnd: isSingle ? .empty : SimulatedClient.key(end)
        )
    }
}
