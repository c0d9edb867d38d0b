internal import MartletBytes
internal import MartletKafkaWire
internal import MartletRecords

extension KafkaClient {
    /// The topic setting that names the source of an import and makes the topic read-only for producers.
    public static let importSourceSetting = "import.source"

    /// Ends a topic's import and opens it to producers; returns the end offset of each partition.
    ///
    /// An importer that is still running is refused from then on. The call is idempotent.
    @discardableResult
    public func promoteTopic(_ name: String) async throws(KafkaClientError) -> [Int32: Int64] {
        var ends = try await finishImports(of: name, except: [:])
        try await persist { () async throws(KafkaClientError) in
            try await setTopic(name, [(Self.importSourceSetting, nil)])
        }
        // A running mirror may have added partitions in between.
        ends.merge(try await finishImports(of: name, except: ends)) { $1 }
        return ends
    }

    private func finishImports(
        of name: String,
        except finished: [Int32: Int64]
    ) async throws(KafkaClientError) -> [Int32: Int64] {
        let indexes = try await ledTopic(name).partitions.map(\.index).filter {
            finished[$0] == nil
        }
        var ends: [Int32: Int64] = [:]
        for start in stride(from: 0, to: indexes.count, by: Self.concurrentFinishesMax) {
            let chunk = indexes[start...].prefix(Self.concurrentFinishesMax)
            for (index, end) in await finishImports(of: name, Array(chunk)) {
                ends[index] = try end.get()
            }
        }
        return ends
    }

    private func finishImports(
        of name: String,
        _ indexes: [Int32]
    ) async -> [Int32: Result<Int64, KafkaClientError>] {
        await withTaskGroup(of: (Int32, Result<Int64, KafkaClientError>).self) { group in
            for index in indexes {
                group.addTask {
                    do throws(KafkaClientError) {
                        let partition = TopicPartition(name, index)
                        let end = try await self.perform(.finish, on: partition, source: .empty)
                        return (index, .success(end))
                    } catch {
                        return (index, .failure(error))
                    }
                }
            }
            var ends: [Int32: Result<Int64, KafkaClientError>] = [:]
            for await (index, end) in group { ends[index] = end }
            return ends
        }
    }

    private static let concurrentFinishesMax = 32

    /// Sends one command until it is acknowledged, and returns the partition's end offset.
    func perform(
        _ command: ImportCommand,
        on partition: TopicPartition,
        source: ByteSlice
    ) async throws(KafkaClientError) -> Int64 {
        let request = request(command, for: partition, source: source)
        // A broker may not know a topic or a partition that was just created through another.
        var unknownTries = 20
        while true {
            do throws(KafkaClientError) {
                return try await atLeader(of: partition) {
                    (leader) async throws(KafkaClientError) in
                    let response: ProduceResponse = try await call(request, at: leader)
                    return try response.importedEnd(of: partition)
                }
            } catch {
                unknownTries -= 1
                guard case .refused(.unknownTopicOrPartition, _) = error, unknownTries > 0,
                    await Pause.beforeNextTry()
                else { throw error }
            }
        }
    }

    nonisolated func request(
        _ command: ImportCommand,
        for partition: TopicPartition,
        source: ByteSlice
    ) -> ProduceRequest {
        let records = RecordsPayload(ImportEnvelope.batch(command, source: source))
        let topic = ProduceRequest.Topic(
            name: ByteSlice(partition.topic),
            partitions: [ProduceRequest.Partition(index: partition.index, records: records)]
        )
        return ProduceRequest(acks: -1, timeoutMs: timeoutMilliseconds, topics: [topic])
    }
}

extension ProduceResponse {
    /// The partition's end offset, which the response to an import has in place of a base offset.
    func importedEnd(of partition: TopicPartition) throws(KafkaClientError) -> Int64 {
        guard let answer = topics.first?.partitions.first else {
            throw .invalidResponse("Produce lacks the requested partition")
        }
        try answer.errorCode.check(
            answer.errorMessage.map { "\(partition.subject): \($0)" },
            about: partition.subject
        )
        return answer.baseOffset
    }
}
