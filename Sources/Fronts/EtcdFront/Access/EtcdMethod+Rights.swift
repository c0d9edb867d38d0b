internal import MartletEtcdWire

/// What a method needs of a keyspace's own users, where the keyspace has authentication enabled.
enum CallRight {
    /// Nothing, or what its own answer says.
    case none

    /// To have logged in. Which keys the user may read or write is looked at when that is done.
    case login

    /// The role `root`.
    case root

    /// The role `root` in the keyspace `default`, as it is about the whole cluster.
    case rootOfCluster
}

extension EtcdMethod {
    var right: CallRight {
        switch self {
        case .authenticate, .healthCheck, .healthWatch, .serverReflectionInfo,
            .serverReflectionInfoAlpha:
            .none
        // A node that joins asks who belongs to the cluster, and is no user.
        case .memberList: .none
        // Refuses each watch by itself: clients log in anew by what it says.
        case .watch: .none
        // A keyspace that has users rejects every import; the handler checks the login first.
        case .importKeyspace: .none
        case .range, .rangeStream, .readHistory, .put, .deleteRange, .txn, .leaseGrant,
            .leaseRevoke, .revert,
            .leaseKeepAlive, .leaseTimeToLive, .leaseLeases, .alarm, .status, .userGet, .roleGet,
            .listNodes, .describeUpgrade, .lock, .unlock, .campaign, .proclaim, .leader, .observe,
            .resign:
            .login
        case .compact, .defragment, .hash, .hashKV, .snapshot, .moveLeader, .authEnable,
            .authDisable, .authStatus, .userAdd, .userList, .userDelete, .userChangePassword,
            .userGrantRole, .userRevokeRole, .roleAdd, .roleList, .roleDelete,
            .roleGrantPermission, .roleRevokePermission:
            .root
        // `rootOfCluster` needs a quorum. The handler accepts only the default keyspace instead.
        case .describeHealth, .collectReports: .root
        case .memberAdd, .memberRemove, .memberUpdate, .memberPromote, .downgrade, .removeNode,
            .cancelRemoval, .planRemoval, .listMoves, .setRebalancing, .drainNode, .describeDrain,
            .finalizeUpgrade, .describeDeletion, .setDeletion,
            .createPlacedKeyspace, .setKeyspacePolicy, .listTrash, .restoreTrash, .purgeTrash,
            .createKeyspace, .listKeyspaces, .dropKeyspace, .setUser, .listUsers, .deleteUser:
            .rootOfCluster
        case .describeSecurity, .setSecurity, .createTenant, .listTenants, .describeTenant,
            .updateTenant, .suspendTenant, .deleteTenant, .addACLs, .listACLs, .removeACLs,
            .setQuotas:
            .rootOfCluster
        }
    }
}
