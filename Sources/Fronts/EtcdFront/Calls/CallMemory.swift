internal import MartletController
internal import MartletModel
internal import MartletNodeRuntime

/// What one shard's calls hold beyond `Limits.callBytes`, until they end.
struct CallMemory {
    fileprivate var retained = SlotMap<BudgetLease>()
    fileprivate var elections = SlotMap<BudgetLease>()

    mutating func release(_ id: SlotID) {
        if !retained.isEmpty { retained.remove(id) }
        if !elections.isEmpty { elections.remove(id) }
    }
}

extension ActiveCalls {
    /// Charges a request or a token that the call keeps while it waits; without room, it fails the call.
    func retain(_ byteCount: Int, for call: Call) -> Bool {
        guard byteCount > Limits.callBytes, isActive(call) else { return true }
        let budgets = context.budgets
        let total = byteCount + (memory.retained.remove(call.id)?.amount ?? 0)
        guard !call.method.isLong || budgets.hasRoomForLongCall(of: call.holder),
            let lease = budgets.calls.lease(total, for: call.holder)
        else {
            fail(call, ErrorMapping.tooManyRequests)
            return false
        }
        memory.retained.insert(lease, for: call.id)
        return true
    }

    /// Charges a write that must wait for a leader; beyond its tenant's share, it fails the call.
    func reserveForElection(_ byteCount: Int, _ call: Call) -> Bool {
        guard call.holder != .soleTenant, !context.hasLeader(call.group), isActive(call) else {
            return true
        }
        memory.elections.remove(call.id)
        guard let lease = context.budgets.requests.lease(byteCount, for: call.holder) else {
            fail(call, ErrorMapping.tooManyRequests)
            return false
        }
        memory.elections.insert(lease, for: call.id)
        return true
    }
}
