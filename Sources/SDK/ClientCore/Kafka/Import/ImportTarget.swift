internal import MartletKafkaWire
internal import MartletModel
internal import MartletResilience

/// Sends import commands to a partition's leader, as Produce requests.
struct ImportTarget {
    /// A broker may not know a topic or a partition that was just created through another.
    private static let unknownPartitionAttempts = 20

    let cluster: any KafkaCluster
    let partition: TopicPartition
    let source: ByteSlice

    /// Sends one command until it is acknowledged, and returns the partition's end offset.
    func perform(_ command: ImportCommand) async throws(KafkaClientError) -> Int64 {
        try await Retry.run(
            attempts: Self.unknownPartitionAttempts,
            backoff: KafkaRetries.backoff,
            while: { $0.code == .unknownTopicOrPartition }
        ) { () async throws(KafkaClientError) in
            try await cluster.partitions.atLeader(of: partition) {
                (leader) async throws(KafkaClientError) in
                try endOffset(in: await cluster.call(request(command), at: leader))
            }
        }
    }

    /// Sends a command once, without waiting for its response.
    func send(
        _ command: ImportCommand
    ) async throws(KafkaClientError) -> PendingResponse<ProduceResponse> {
        let leader = try await cluster.leaders.leader(of: partition, in: cluster)
        return try await cluster.send(request(command), at: leader, versionLimit: nil)
    }

    /// The partition's end offset, which the response to an import has in place of a base offset.
    func endOffset(in response: ProduceResponse) throws(KafkaClientError) -> Int64 {
        let answer = try response.onlyPartition()
        try answer.errorCode.check(
            answer.errorMessage.map { "\(partition.subject): \($0)" },
            about: partition.subject
        )
        return answer.baseOffset
    }

    private func request(_ command: ImportCommand) -> ProduceRequest {
        let batch = ImportEnvelope.batch(command, source: source)
        return ProduceRequest(batch, for: partition, timeoutMs: cluster.timeoutMilliseconds)
    }
}
