internal import MartletBytes
internal import MartletKeyspace
internal import MartletKeyspaceModel
internal import MartletModel

extension Keyspace {
    /// The queue as seen from one key; `queueTooLong` if scanning it would block the shard.
    func view(of look: QueueLook) -> RecipeInput {
        var request = RangeRequest.queue(look.prefix, .descend)
        request.maxCreateRevision = look.createRevision - 1
        do throws(KeyspaceError) {
            guard try isShort(look.prefix) else { return .queueTooLong }
            let own = try range(RangeRequest(key: look.key)).kvs.first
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
    func first(of prefix: ByteSlice) -> RecipeInput {
        do throws(KeyspaceError) {
            guard try isShort(prefix) else { return .queueTooLong }
            let response = try range(.queue(prefix, .ascend))
            return .first(response.kvs.first, revision: revision.number)
        } catch {
            return .queueTooLong
        }
    }

    private func isShort(_ prefix: ByteSlice) throws(KeyspaceError) -> Bool {
        var counting = RangeRequest.queue(prefix, .none)
        counting.countOnly = true
        return try range(counting).count <= Int64(Limits.queueKeysMax)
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
