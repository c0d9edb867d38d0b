public import MartletEtcdWire

/// The paths of etcd's JSON gateway.
public enum GatewayRoutes {
    /// The method of a path, as etcd's gateway has them: `/v3/kv/range`, also under `/v3beta`.
    static func method(of path: String) -> EtcdMethod? {
        for version in ["/v3/", "/v3beta/"] where path.hasPrefix(version) {
            return methods[String(path.dropFirst(version.count))]
        }
        return nil
    }

    public static let methods: [String: EtcdMethod] = [
        "kv/range": .range,
        "kv/put": .put,
        "kv/deleterange": .deleteRange,
        "kv/txn": .txn,
        "kv/compaction": .compact,
        "kv/lease/revoke": .leaseRevoke,
        "kv/lease/timetolive": .leaseTimeToLive,
        "kv/lease/leases": .leaseLeases,
        "watch": .watch,
        "lease/grant": .leaseGrant,
        "lease/revoke": .leaseRevoke,
        "lease/keepalive": .leaseKeepAlive,
        "lease/timetolive": .leaseTimeToLive,
        "lease/leases": .leaseLeases,
        "cluster/member/add": .memberAdd,
        "cluster/member/remove": .memberRemove,
        "cluster/member/update": .memberUpdate,
        "cluster/member/list": .memberList,
        "cluster/member/promote": .memberPromote,
        "maintenance/alarm": .alarm,
        "maintenance/status": .status,
        "maintenance/defragment": .defragment,
        "maintenance/hash": .hash,
        "maintenance/hashkv": .hashKV,
        "maintenance/snapshot": .snapshot,
        "maintenance/transfer-leadership": .moveLeader,
        "maintenance/downgrade": .downgrade,
        "auth/enable": .authEnable,
        "auth/disable": .authDisable,
        "auth/status": .authStatus,
        "auth/authenticate": .authenticate,
        "auth/user/add": .userAdd,
        "auth/user/get": .userGet,
        "auth/user/list": .userList,
        "auth/user/delete": .userDelete,
        "auth/user/changepw": .userChangePassword,
        "auth/user/grant": .userGrantRole,
        "auth/user/revoke": .userRevokeRole,
        "auth/role/add": .roleAdd,
        "auth/role/get": .roleGet,
        "auth/role/list": .roleList,
        "auth/role/delete": .roleDelete,
        "auth/role/grant": .roleGrantPermission,
        "auth/role/revoke": .roleRevokePermission,
        "lock/lock": .lock,
        "lock/unlock": .unlock,
        "election/campaign": .campaign,
        "election/proclaim": .proclaim,
        "election/leader": .leader,
        "election/observe": .observe,
        "election/resign": .resign,
    ]
}
