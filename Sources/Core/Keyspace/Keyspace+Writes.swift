internal import MartletModel

extension Keyspace {
    mutating func put(
        _ request: PutRequest,
        returnsValues: Bool
    ) throws(KeyspaceError) -> PutResponse {
        try Self.check(request)
        try checkLease(of: request)
        try checkExistence(for: request)
        var writes = Writes(after: revision, returnsValues: returnsValues)
        let response = try put(request, &writes)
        finish(writes)
        return response
    }

    mutating func deleteRange(
        _ request: DeleteRangeRequest,
        returnsValues: Bool
    ) throws(KeyspaceError) -> DeleteRangeResponse {
        try Self.check(request)
        var writes = Writes(after: revision, returnsValues: returnsValues)
        let response = try deleteRange(request, &writes)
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

    /// Writes a key, with the value of `source` if there is one; the request must already be validated.
    mutating func put(
        _ request: PutRequest,
        valueOf source: KeyVersion? = nil,
        _ writes: inout Writes
    ) throws(KeyspaceError) -> PutResponse {
        let position = writes.nextPosition()
        let isCopying = writes.isCopyingBytes
        let key = isCopying ? request.key.compacted : request.key
        // Capturing the whole request would add reference counting at every tree level.
        var given = VersionValue.resident(isCopying ? request.value.compacted : request.value)
        if let kept = request.ignoreValue ? history.liveVersion(of: key) : source {
            given = try history.keptValue(of: kept)
        }
        let value = given
        let givenLease = request.ignoreLease ? nil : LeaseID(request.lease)
        var lease = LeaseID.none
        let replaced = history.add(key) { newest, ancestry in
            let previous = newest?.isTombstone == false ? newest : nil
            let version = KeyVersion(
                key: key,
                value: value,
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
        guard request.prevKv, writes.returnsValues, let previous else {
            return PutResponse(header: header)
        }
        return PutResponse(header: header, prevKv: try history.keyValue(of: previous))
    }

    mutating func deleteRange(
        _ request: DeleteRangeRequest,
        _ writes: inout Writes
    ) throws(KeyspaceError) -> DeleteRangeResponse {
        var doomed: [KeyVersion] = []
        history.newest.visit(KeyRange(key: request.key, rangeEnd: request.rangeEnd)) { version in
            if !version.isTombstone { doomed.append(version) }
            return true
        }
        for version in doomed { delete(version, &writes) }
        return DeleteRangeResponse(
            header: ResponseHeader(revision: writes.visibleRevision.number),
            deleted: Int64(doomed.count),
            prevKvs: request.prevKv && writes.returnsValues
                ? try doomed.map { (version) throws(KeyspaceError) in
                    try history.keyValue(of: version)
                } : []
        )
    }

    /// Writes a tombstone and detaches the lease; `version` must be live.
    mutating func delete(_ version: KeyVersion, _ writes: inout Writes) {
        precondition(!version.isTombstone, "deleting a key that is already deleted")
        let position = writes.nextPosition()
        // A tombstone must not keep the buffer of an evictable value alive.
        let isCopying = history.residency.isEvictable(byteCount: version.value.byteCount)
        let key = isCopying ? version.key.compacted : version.key
        _ = history.add(key) { newest, ancestry in
            KeyVersion(tombstoneOf: key, at: position, ancestry: ancestry)
        }
        leaseTable.detach(version.key, from: version.lease)
    }
}
