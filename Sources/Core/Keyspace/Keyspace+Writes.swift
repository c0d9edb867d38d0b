internal import MartletBytes
internal import MartletKeyspaceModel
internal import MartletModel

extension Keyspace {
    mutating func put(_ request: PutRequest) throws(KeyspaceError) -> PutResponse {
        try Self.check(request)
        try checkLease(of: request)
        try checkExistence(for: request)
        var writes = Writes(after: revision)
        let response = put(request, &writes)
        finish(writes)
        return response
    }

    mutating func deleteRange(
        _ request: DeleteRangeRequest
    ) throws(KeyspaceError) -> DeleteRangeResponse {
        try Self.check(request)
        var writes = Writes(after: revision)
        let response = deleteRange(request, &writes)
        finish(writes)
        return response
    }

    mutating func finish(_ writes: Writes) {
        revision = writes.visibleRevision
    }

    func checkLease(of request: PutRequest) throws(KeyspaceError) {
        guard request.lease == 0 || leaseTable.contains(LeaseID(request.lease)) else {
            throw .leaseNotFound
        }
    }

    func checkExistence(for request: PutRequest) throws(KeyspaceError) {
        guard request.ignoreValue || request.ignoreLease else { return }
        guard history.liveVersion(of: request.key) != nil else { throw .keyNotFound }
    }

    /// Writes a key; the request must already be validated.
    mutating func put(_ request: PutRequest, _ writes: inout Writes) -> PutResponse {
        let position = writes.nextPosition()
        let isCopying = writes.isCopyingBytes
        let key = isCopying ? request.key.compacted : request.key
        // Capturing the whole request would add reference counting at every tree level.
        let value = request.ignoreValue ? nil : isCopying ? request.value.compacted : request.value
        let givenLease = request.ignoreLease ? nil : LeaseID(request.lease)
        var lease = LeaseID.none
        let replaced = history.add(key) { newest, ancestry in
            let previous = newest?.isTombstone == false ? newest : nil
            let version = KeyVersion(
                key: key,
                value: value ?? previous?.value ?? .empty,
                position: position,
                createRevision: previous?.createRevision ?? position.revision,
                version: previous.map { $0.version + 1 } ?? 1,
                lease: givenLease ?? previous?.lease ?? .none,
                ancestry: ancestry
            )
            lease = version.lease
            return version
        }
        let previous = replaced?.isTombstone == false ? replaced : nil
        let oldLease = previous?.lease ?? .none
        if oldLease != lease {
            leaseTable.detach(key, from: oldLease)
            leaseTable.attach(key, to: lease)
        }
        let header = ResponseHeader(revision: position.revision.number)
        return PutResponse(header: header, prevKv: request.prevKv ? previous?.keyValue : nil)
    }

    mutating func deleteRange(
        _ request: DeleteRangeRequest,
        _ writes: inout Writes
    ) -> DeleteRangeResponse {
        var doomed: [KeyVersion] = []
        history.newest.visit(KeyRange(key: request.key, rangeEnd: request.rangeEnd)) { version in
            if !version.isTombstone { doomed.append(version) }
            return true
        }
        for version in doomed { delete(version, &writes) }
        return DeleteRangeResponse(
            header: ResponseHeader(revision: writes.visibleRevision.number),
            deleted: Int64(doomed.count),
            prevKvs: request.prevKv ? doomed.map(\.keyValue) : []
        )
    }

    /// Writes a tombstone and detaches the lease; `version` must be live.
    mutating func delete(_ version: KeyVersion, _ writes: inout Writes) {
        precondition(!version.isTombstone, "deleting a key that is already deleted")
        let position = writes.nextPosition()
        _ = history.add(version.key) { newest, ancestry in
            KeyVersion(tombstoneOf: version.key, at: position, ancestry: ancestry)
        }
        leaseTable.detach(version.key, from: version.lease)
    }
}
