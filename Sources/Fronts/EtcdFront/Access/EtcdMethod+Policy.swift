internal import MartletEtcdWire
internal import MartletNodeRuntime

/// What a tenant's ACLs allow a cluster identity in one keyspace.
struct KeyspaceRights: OptionSet, Sendable {
    let rawValue: UInt8

    static let describe = KeyspaceRights(rawValue: 1)
    static let read = KeyspaceRights(rawValue: 2)
    static let write = KeyspaceRights(rawValue: 4)

    /// The operations that etcd reserves for the role `root`.
    static let alter = KeyspaceRights(rawValue: 8)
}

/// Who may call a method in a cluster that requires authentication.
enum CallPolicy: Equatable, Sendable {
    /// Everyone, including anonymous callers.
    case open

    /// Every authenticated caller.
    case authenticated

    /// A cluster identity with these rights in the selected keyspace, or one of the keyspace's own users.
    ///
    /// The contents of the request may need further rights. `CallRight` applies to the keyspace's users.
    case keyspace(KeyspaceRights)

    /// Every cluster identity; the handler limits it to its tenant and checks the ACLs.
    case tenant

    /// Cluster admins.
    case cluster

    /// Whether the call executes in the keyspace that it selects.
    var selectsKeyspace: Bool {
        switch self {
        case .keyspace, .authenticated: true
        case .open, .tenant, .cluster: false
        }
    }
}

extension EtcdMethod {
    var policy: CallPolicy {
        switch self {
        // A joining node lists the members, and has no login.
        case .authenticate, .healthCheck, .healthWatch, .memberList: .open
        case .serverReflectionInfo, .serverReflectionInfoAlpha: .authenticated
        case .txn, .leaseTimeToLive, .status, .alarm: .keyspace(.describe)
        case .range, .rangeStream, .readHistory, .watch, .leaseLeases, .leader, .observe:
            .keyspace(.read)
        case .put, .deleteRange, .leaseGrant, .leaseRevoke, .leaseKeepAlive, .unlock:
            .keyspace(.write)
        case .lock, .campaign, .proclaim, .resign, .revert: .keyspace([.read, .write])
        case .snapshot: .keyspace([.read, .alter])
        case .importKeyspace: .keyspace([.write, .alter])
        case .compact, .defragment, .hash, .hashKV, .moveLeader, .authEnable, .authDisable,
            .authStatus, .userAdd, .userGet, .userList, .userDelete, .userChangePassword,
            .userGrantRole, .userRevokeRole, .roleAdd, .roleGet, .roleList, .roleDelete,
            .roleGrantPermission, .roleRevokePermission:
            .keyspace(.alter)
        case .createKeyspace, .createPlacedKeyspace, .setKeyspacePolicy, .listKeyspaces,
            .dropKeyspace, .setUser, .listUsers, .deleteUser, .describeSecurity, .listTenants,
            .describeTenant, .updateTenant, .addACLs, .listACLs, .removeACLs, .setQuotas,
            .collectReports, .listTrash, .restoreTrash, .purgeTrash:
            .tenant
        case .memberAdd, .memberRemove, .memberUpdate, .memberPromote, .downgrade, .listNodes,
            .removeNode, .cancelRemoval, .describeHealth, .listMoves, .setRebalancing, .drainNode,
            .describeDrain, .describeUpgrade, .finalizeUpgrade, .describeDeletion, .setDeletion,
            .setSecurity, .createTenant,
            .suspendTenant, .deleteTenant, .planRemoval:
            .cluster
        }
    }

    /// Whether the method administers a keyspace's users and roles.
    var changesUsers: Bool { family == .auth || self == .importKeyspace }

    /// Whether a cluster admin may select another tenant's keyspace, as `TENANT/KEYSPACE`.
    var acceptsTenantPrefix: Bool { self == .importKeyspace }

    /// The priority of the method's requests under overload; a large range is bulk as well.
    var priority: RequestPriority {
        switch self {
        case .snapshot, .rangeStream, .hash, .hashKV, .importKeyspace: .bulk
        case .leaseKeepAlive, .compact: .control
        default:
            switch family {
            case .kv, .watch, .lease, .concurrency, .reflection: .interactive
            default: .control
            }
        }
    }

    /// Whether the responses can carry keys and values, and so count against the read quota.
    var returnsData: Bool {
        switch self {
        case .range, .rangeStream, .readHistory, .revert, .put, .deleteRange, .txn, .watch,
            .snapshot,
            .leaseLeases,
            .leaseTimeToLive, .leader, .observe:
            true
        default: false
        }
    }

    /// The byte quota that a request of this size is subject to.
    func transfer(requestBytes: Int) -> Transfer {
        switch self {
        case .put, .deleteRange, .txn, .revert, .lock, .campaign, .proclaim, .importKeyspace:
            .write(byteCount: requestBytes)
        case .range, .rangeStream, .readHistory, .snapshot, .leaseLeases, .leader, .observe: .read
        default: .none
        }
    }
}
