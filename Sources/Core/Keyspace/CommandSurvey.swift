internal import MartletModel

extension Keyspace {
    /// Whether `apply` needs no evicted value, and compares or deletes at most `keysMax` keys of ranges.
    ///
    /// Any other command is applied off the shard, with `applying`.
    public func isQuick(_ command: KeyspaceCommand, returnsValues: Bool, keysMax: Int) -> Bool {
        var survey = CommandSurvey(returnsValues: returnsValues, keysLeft: keysMax)
        switch command {
        case .put(let request): return survey.isQuick(request, in: history)
        case .deleteRange(let request): return survey.isQuick(request, in: history)
        case .txn(let request), .mirrorTxn(let request): return survey.isQuick(request, in: history)
        case .leaseRevoke(let request): return keyCount(attachedTo: LeaseID(request.id)) <= keysMax
        case .expireLeases(let leases):
            return leases.allSatisfy { survey.spend(keyCount(attachedTo: $0)) }
        case .importKeyspace(let request), .restoreKeyspace(let request),
            .replaceKeyspace(let request), .mirrorImport(let request):
            guard case .finish = request.step else { return true }
            return histories.allSatisfy { survey.spend($0.keysHeld) }
        case .writeRows(let request): return survey.spend(request.changes.count / 2)
        case .revert: return false
        case .useValueFiles: return histories.allSatisfy { survey.spend($0.history.log.count) }
        case .compact, .expireHistory, .leaseGrant, .leaseKeepAlive, .advanceTime, .alarm,
            .changeAccess:
            return true
        }
    }
}

/// Finds what a write would read, from the state before it; the versions that it adds are in memory.
private struct CommandSurvey {
    let returnsValues: Bool
    var keysLeft: Int

    mutating func spend(_ count: Int) -> Bool {
        keysLeft -= count
        return keysLeft >= 0
    }

    func isQuick(_ request: PutRequest, in history: KeyHistory) -> Bool {
        guard request.ignoreValue || returnsValues && request.prevKv, history.hasEvictedValues
        else { return true }
        return history.liveVersion(of: request.key)?.value.isResident ?? true
    }

    mutating func isQuick(_ request: DeleteRangeRequest, in history: KeyHistory) -> Bool {
        let range = KeyRange(key: request.key, rangeEnd: request.rangeEnd)
        return scans(range, readingValues: returnsValues && request.prevKv, in: history)
    }

    mutating func isQuick(_ request: TxnRequest, in history: KeyHistory) -> Bool {
        for compare in request.compare {
            let range = KeyRange(key: compare.key, rangeEnd: compare.rangeEnd)
            guard scans(range, readingValues: compare.target == .value, in: history) else {
                return false
            }
        }
        // Without evicted values, checking both branches costs less than finding the right one.
        guard history.hasEvictedValues else {
            return isQuick(request.success, in: history) && isQuick(request.failure, in: history)
        }
        guard let succeeds = try? history.satisfies(request.compare) else { return false }
        return isQuick(succeeds ? request.success : request.failure, in: history)
    }

    private mutating func isQuick(_ operations: [RequestOp], in history: KeyHistory) -> Bool {
        operations.allSatisfy { operation in
            switch operation.request {
            case .requestRange(let request): isQuick(request, in: history)
            case .requestPut(let request): isQuick(request, in: history)
            case .requestDeleteRange(let request): isQuick(request, in: history)
            case .requestTxn(let request): isQuick(request, in: history)
            case nil: true
            }
        }
    }

    /// The limit is ignored, because earlier deletions of the transaction can move the keys within it.
    private mutating func isQuick(_ request: RangeRequest, in history: KeyHistory) -> Bool {
        guard returnsValues, history.hasEvictedValues, !request.countOnly,
            !request.keysOnly || request.sortTarget == .value
        else { return true }
        let range = KeyRange(key: request.key, rangeEnd: request.rangeEnd)
        let revision = request.revision > 0 ? Revision(request.revision) : nil
        return scans(range, at: revision, readingValues: true, in: history)
    }

    private mutating func scans(
        _ range: KeyRange,
        at revision: Revision? = nil,
        readingValues: Bool,
        in history: KeyHistory
    ) -> Bool {
        let checksValues = readingValues && history.hasEvictedValues
        let isSingle = if case .single = range.upper { true } else { false }
        guard checksValues || !isSingle else { return true }
        var isQuick = true
        history.newest.visit(range) { newest in
            isQuick = isSingle || spend(1)
            guard isQuick, checksValues else { return isQuick }
            let version = if let revision { history.version(newest, at: revision) } else { newest }
            isQuick = version?.value.isResident ?? true
            return isQuick
        }
        return isQuick
    }
}
