internal import MartletEtcdWire
public import MartletModel

extension KeyspaceAPI {
    /// Reads where automatic deletion is paused.
    ///
    /// - Returns: The cluster's identity, its pause and those of its topics.
    /// - Throws: `ClientError.refused` unless the caller administers the cluster.
    public func deletionStatus() async throws(ClientError) -> DescribeDeletionResponse {
        try await call(DescribeDeletionRequest())
    }

    /// Pauses or resumes retention, compaction, and the expiry of tiered objects and backups.
    ///
    /// - Parameters:
    ///   - isPaused: Whether to pause.
    ///   - topic: One topic, as `TENANT/TOPIC` for a tenant's. Nil pauses the cluster, or ends every pause.
    /// - Throws: `ClientError.refused` if there is no such topic.
    public func setDeletion(isPaused: Bool, topic: String? = nil) async throws(ClientError) {
        let request = SetDeletionRequest(isPaused: isPaused, topic: topic ?? "")
        try await call(request)
    }
}
