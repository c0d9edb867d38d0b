internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel

extension Keyspace {
    /// The key without its value, which may be evicted; nil if it does not exist.
    func metadata(of key: ByteSlice) -> KeyValue? {
        try? range(RangeRequest(key: key, keysOnly: true)).kvs.first
    }

    /// The queue as seen from one key; `queueTooLong` if scanning it would block the shard.
    func view(of look: QueueLook) -> RecipeInput {
        var request = RangeRequest.queue(look.prefix, .descend)
        request.maxCreateRevision = look.createRevision - 1
        request.keysOnly = true
        do throws(KeyspaceError) {
            guard try isShort(look.prefix) else { return .queueTooLong }
            let own = metadata(of: look.key)
            return .queue(
                QueueView(
                    revision: revision.number,
                    predecessor: try range(request).kvs.first?.key,
                    modRevision: own?.createRevision == look.createRevision ? own?.modRevision : nil
                )
            )
        } catch {
            return .queueTooLong
        }
    }

    /// The oldest key with the prefix.
    fileprivate func first(of prefix: ByteSlice) -> Result<RecipeInput, KeyspaceError> {
        Result { () throws(KeyspaceError) in
            guard try isShort(prefix) else { return .queueTooLong }
            let response = try range(.queue(prefix, .ascend))
            return .first(response.kvs.first, revision: revision.number)
        }
    }

    private func isShort(_ prefix: ByteSlice) throws(KeyspaceError) -> Bool {
        var counting = RangeRequest.queue(prefix, .none)
        counting.countOnly = true
        return try range(counting).count <= Int64(Limits.queueKeysMax)
    }
}

extension ActiveCalls {
    /// Finds an election's leader, off the shard if its value is evicted; a failed read ends the call.
    func findFirst(
        of prefix: ByteSlice,
        for call: Call,
        then completion: @escaping (RecipeInput) -> Void
    ) {
        guard let machine = machine(call) else { return completion(.queueTooLong) }
        if case .success(let first) = machine.keyspace.first(of: prefix) {
            return completion(first)
        }
        let keyspace = machine.readable()
        offload(call, to: .readers) {
            keyspace.first(of: prefix).mapError { ErrorMapping.status(of: $0) }
        } then: {
            completion($0)
        }
    }
}

extension RangeRequest {
    /// The first key of a queue in an order of create revisions.
    fileprivate static func queue(_ prefix: ByteSlice, _ order: SortOrder) -> RangeRequest {
        RangeRequest(
            key: prefix,
            rangeEnd: RecipeKeys.end(of: prefix),
            limit: 1,
            sortOrder: order,
            sortTarget: .create
        )
    }
}
