internal import MartletEtcdWire

/// The groups of methods that share a handler.
enum APIFamily {
    case kv, watch, lease, auth, cluster, maintenance, keyspaces, kafkaUsers, concurrency
    case health, reflection, tenants, diagnostics, imports
}

extension EtcdMethod {
    var family: APIFamily {
        switch self {
        case .range, .rangeStream, .readHistory, .put, .deleteRange, .txn, .compact, .revert: .kv
        case .watch: .watch
        case .leaseGrant, .leaseRevoke, .leaseKeepAlive, .leaseTimeToLive, .leaseLeases: .lease
        case .authEnable, .authDisable, .authStatus, .authenticate, .userAdd, .userGet, .userList,
            .userDelete, .userChangePassword, .userGrantRole, .userRevokeRole, .roleAdd, .roleGet,
            .roleList, .roleDelete, .roleGrantPermission, .roleRevokePermission:
            .auth
        case .memberList, .memberAdd, .memberRemove, .memberUpdate, .memberPromote, .listNodes,
            .removeNode, .cancelRemoval, .describeHealth, .listMoves, .setRebalancing, .drainNode,
            .describeDrain, .describeUpgrade, .finalizeUpgrade, .describeDeletion, .setDeletion,
            .planRemoval:
            .cluster
        case .alarm, .status, .defragment, .hash, .hashKV, .snapshot, .moveLeader, .downgrade:
            .maintenance
        case .createKeyspace, .listKeyspaces, .dropKeyspace, .createPlacedKeyspace,
            .setKeyspacePolicy, .listTrash, .restoreTrash, .purgeTrash:
            .keyspaces
        case .setUser, .listUsers, .deleteUser: .kafkaUsers
        case .describeSecurity, .setSecurity, .createTenant, .listTenants, .describeTenant,
            .updateTenant, .suspendTenant, .deleteTenant, .addACLs, .listACLs, .removeACLs,
            .setQuotas:
            .tenants
        case .lock, .unlock, .campaign, .proclaim, .leader, .observe, .resign: .concurrency
        case .collectReports: .diagnostics
        case .importKeyspace: .imports
        case .healthCheck, .healthWatch: .health
        case .serverReflectionInfo, .serverReflectionInfoAlpha: .reflection
        }
    }

    /// Whether the call executes on the home shard instead of the shard that owns its keyspace.
    var runsOnHomeShard: Bool {
        right == .rootOfCluster || self == .memberList || self == .describeHealth
            || self == .collectReports
    }

    /// Whether the Cluster family passes the call on to `OperationsHandler`.
    var isOperation: Bool {
        switch self {
        case .describeHealth, .listMoves, .setRebalancing, .drainNode, .describeDrain,
            .describeUpgrade, .finalizeUpgrade, .describeDeletion, .setDeletion:
            true
        default: false
        }
    }

    /// Whether the call runs a `Recipe`, which counts against a limit per connection.
    var runsRecipe: Bool {
        self == .lock || self == .campaign || self == .proclaim || self == .observe
    }

    /// Whether the call can wait indefinitely even after its last request.
    var waitsIndefinitely: Bool {
        self == .watch || self == .healthWatch || self == .lock || self == .campaign
            || self == .observe
    }

    /// Whether a call may stay open for as long as its client likes.
    var isLong: Bool { waitsIndefinitely || streamsRequests }

    /// How often a waiting call keeps its request; a lock's name is also in its key, range and watch.
    ///
    /// The log counts writes, and the handlers count what streams and transactions keep.
    var retainedCopies: Int {
        let isWrite = self == .put || self == .deleteRange || self == .txn || family == .imports
        return runsRecipe ? 4 : isWrite || streamsRequests ? 0 : 1
    }

    /// Whether a learner serves the method; it serves a range only if that is serializable.
    var isServedByLearner: Bool { self == .range || self == .status || self == .snapshot }

    /// The status that the client sees when the call fails; etcd's Lock and Election change the code.
    func failure(_ status: GRPCStatus) -> GRPCStatus {
        family == .concurrency ? .ofRecipe(status) : status
    }
}
