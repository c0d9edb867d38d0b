internal import MartletEtcdWire
public import MartletModel

// Martlet's calls for operators, which etcd rejects: see `ClientError.isUnimplemented`.
extension KeyspaceAPI {
    /// Reads the health of all groups as the connected node sees it, which needs no quorum.
    ///
    /// - Returns: The unhealthy groups, the placement violations, and which members are safe to stop.
    /// - Throws: `ClientError.refused` unless the caller administers the cluster.
    public func health() async throws(ClientError) -> DescribeHealthResponse {
        try await call(DescribeHealthRequest())
    }

    /// Reads the moves in progress, and runs the planner without changing anything.
    ///
    /// - Parameter includePlanned: Whether to list the planned moves instead of only counting them.
    /// - Returns: Exact counts and bounded lists.
    /// - Throws: `ClientError.refused` unless the caller administers the cluster.
    public func moves(includePlanned: Bool = false) async throws(ClientError) -> ListMovesResponse {
        try await call(ListMovesRequest(includePlanned: includePlanned))
    }

    /// Pauses or resumes automatic rebalancing; moves in progress finish either way.
    ///
    /// - Parameter isEnabled: The new value of the cluster setting `auto.rebalance.enable`.
    /// - Throws: `ClientError.refused` unless the caller administers the cluster.
    public func setRebalancing(isEnabled: Bool) async throws(ClientError) {
        try await call(SetRebalancingRequest(isEnabled: isEnabled))
    }

    /// Starts or ends a member's drain, without waiting for replicas to move.
    ///
    /// - Parameters:
    ///   - isDrained: False ends the drain.
    ///   - member: The member's ID.
    /// - Throws: `ClientError.refused` if there is no such member.
    public func setDrained(_ isDrained: Bool, member: UInt64) async throws(ClientError) {
        try await call(DrainNodeRequest(id: member, isDrained: isDrained))
    }

    /// Reads the progress of a member's drain.
    ///
    /// - Parameter member: The member's ID.
    /// - Returns: How many of its replicas are moving, are planned to move, and have to stay.
    /// - Throws: `ClientError.refused` if there is no such member.
    public func drainStatus(of member: UInt64) async throws(ClientError) -> DescribeDrainResponse {
        try await call(DescribeDrainRequest(id: member))
    }

    /// Reads the feature levels as the connected node sees them.
    ///
    /// - Returns: The level in effect, and the levels of each member.
    /// - Throws: `ClientError.refused` if a login is required.
    public func upgradeStatus() async throws(ClientError) -> DescribeUpgradeResponse {
        try await call(DescribeUpgradeRequest())
    }

    /// Lets the nodes that hold their feature level raise it, which cannot be undone.
    ///
    /// - Parameter isDryRun: Whether to check the members without changing anything.
    /// - Returns: The level that the cluster is rising to; `upgradeStatus` shows when it is in effect.
    /// - Throws: `ClientError.refused` if a member is down or runs an older version.
    public func finalizeUpgrade(isDryRun: Bool = false) async throws(ClientError) -> Int64 {
        let response = try await call(FinalizeUpgradeRequest(isDryRun: isDryRun))
        return response.level
    }

    /// Lists the keyspaces that the caller may describe, by name.
    public func keyspaces() async throws(ClientError) -> [KeyspaceSummary] {
        let response = try await call(ListKeyspacesRequest())
        return response.keyspaces
    }

    /// Deletes a keyspace with all its keys.
    public func dropKeyspace(_ name: String) async throws(ClientError) {
        try await call(DropKeyspaceRequest(name: name))
    }

    /// Creates an empty keyspace.
    ///
    /// - Parameters:
    ///   - name: A DNS label.
    ///   - policy: Where its replicas may be; nil leaves that to the cluster.
    /// - Returns: The new keyspace.
    /// - Throws: `ClientError.refused` if the name is taken or the policy cannot be met.
    public func createKeyspace(
        _ name: String,
        policy: KeyspacePolicy? = nil
    ) async throws(ClientError) -> KeyspaceSummary {
        let response: CreateKeyspaceResponse
        if let policy {
            let request = CreatePlacedKeyspaceRequest(name: name, policy: policy)
            response = try await call(request)
        } else {
            response = try await call(CreateKeyspaceRequest(name: name))
        }
        return response.keyspace ?? KeyspaceSummary(name: name)
    }

    /// Changes parts of a keyspace's policy, without waiting for replicas to move.
    ///
    /// - Parameters:
    ///   - name: The keyspace's name.
    ///   - replicas: 3 or 5; 0 clears the value, and nil keeps it.
    ///   - regions: The regions that may hold replicas; an empty list clears them, and nil keeps them.
    ///   - leaderRegion: The leader's region; an empty string clears it, and nil keeps it.
    /// - Returns: The whole policy after the change.
    /// - Throws: `ClientError.refused` if there is no such keyspace or the policy cannot be met.
    public func setKeyspacePolicy(
        _ name: String,
        replicas: Int64? = nil,
        regions: [String]? = nil,
        leaderRegion: String? = nil
    ) async throws(ClientError) -> KeyspacePolicy {
        let request = SetKeyspacePolicyRequest(
            name: name,
            policy: KeyspacePolicy(
                replicas: replicas ?? 0,
                regions: regions ?? [],
                leaderRegion: leaderRegion ?? ""
            ),
            setReplicas: replicas != nil,
            setRegions: regions != nil,
            setLeaderRegion: leaderRegion != nil
        )
        let response = try await call(request)
        return response.policy ?? KeyspacePolicy()
    }
}
