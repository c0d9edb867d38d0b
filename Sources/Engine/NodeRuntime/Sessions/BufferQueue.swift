public import MartletController

/// Grants one shard's claims on the node's buffers, in the order of their arrival for each holder.
///
/// Claims wait while they hold memory, and one may need more than the whole budget. The first in line may
/// therefore *overdraw* the budget, one claim at a time, so that some claim can always finish.
public final class BufferQueue {
    /// The memory of one connection, or of one batch from another node.
    public final class Claim {
        /// Called, never within another call, when the claim has got what it waited for.
        public var onGrant: (() -> Void)?
        public private(set) var holder: BudgetHolder
        public private(set) var reservedBytes = 0

        /// Stored, because a connection reads it after each command.
        public fileprivate(set) var isOverdrawn = false

        /// What has arrived unasked, such as input and published messages, and spare capacity.
        private var unreservedBytes = 0

        /// Nil unless it waits.
        fileprivate var wantedBytes: Int?
        private var isReleased = false
        private unowned let queue: BufferQueue

        public init(on queue: BufferQueue, for holder: BudgetHolder) {
            (self.queue, self.holder) = (queue, holder)
        }

        public var isWaiting: Bool { wantedBytes != nil }

        /// Whether it overdraws while any other claim waits, or one of its own holder does.
        public var delaysOthers: Bool {
            isOverdrawn ? queue.hasWaiters : queue.waitingCounts[holder] != nil
        }

        /// Whether it overdraws while a claim of another holder waits.
        public var delaysOtherHolders: Bool {
            isOverdrawn && queue.waitingCounts.keys.contains { $0 != holder }
        }

        /// Whether the holder could reserve more, and whether it has used up even the headroom.
        public var hasRoom: Bool { queue.hasRoom(for: 0, of: holder) }
        public var isExhausted: Bool { !queue.account.hasRoom(for: holder) }

        /// Raises the reservation to `bytes`, or returns false and waits for that.
        public func reserve(_ bytes: Int) -> Bool {
            guard reserveIfFree(bytes) || queue.overdraw(by: self) else {
                queue.enqueue(self, for: bytes)
                return false
            }
            raise(to: bytes)
            return true
        }

        /// The same for memory that the caller can do without.
        public func reserveIfFree(_ bytes: Int) -> Bool {
            let extra = bytes - reservedBytes
            guard
                bytes <= queue.smallBytes || extra <= 0 && !isWaiting
                    || !delaysOthers && queue.hasRoom(for: extra, of: holder)
            else { return false }
            raise(to: bytes)
            return true
        }

        /// Records what is held now, whatever the budget has left; a small claim passes its overdraft on.
        public func settle(reserved: Int, unreserved: Int = 0) {
            charge(reserved: reserved, unreserved: unreserved)
            guard isOverdrawn, reserved <= queue.smallBytes else { return }
            queue.overdrawn = nil
            queue.scheduleGrants()
        }

        public func transfer(to new: BudgetHolder) {
            guard new != holder else { return }
            let (reserved, unreserved, wanted) = (reservedBytes, unreservedBytes, wantedBytes)
            queue.dequeue(self)
            charge(reserved: 0, unreserved: 0)
            holder = new
            charge(reserved: reserved, unreserved: unreserved)
            if let wanted { queue.enqueue(self, for: wanted) }
        }

        /// Ends the claim for good.
        public func release() {
            if isWaiting { queue.scheduleGrants() }
            queue.dequeue(self)
            settle(reserved: 0)
            (isReleased, onGrant) = (true, nil)
        }

        fileprivate func raise(to bytes: Int) {
            queue.dequeue(self)
            charge(reserved: max(bytes, reservedBytes), unreserved: unreservedBytes)
        }

        private func charge(reserved: Int, unreserved: Int) {
            guard !isReleased else { return }
            let change = reserved + unreserved - reservedBytes - unreservedBytes
            (reservedBytes, unreservedBytes) = (reserved, unreserved)
            queue.account.add(change, for: holder)
            if change < 0 { queue.scheduleGrants() }
        }
    }

    /// What any claim gets at once, so that small commands never wait for large ones.
    public private(set) var smallBytes: Int

    private var account: BudgetAccount
    private let leavesHeadroom: Bool
    private var waiting: [Claim] = []
    private var waitingCounts: [BudgetHolder: Int] = [:]
    private var overdrawn: Claim? {
        didSet {
            oldValue?.isOverdrawn = false
            overdrawn?.isOverdrawn = true
            lastOverdrawer = overdrawn?.holder ?? lastOverdrawer
        }
    }

    /// It does not overdraw twice in a row while others wait, however many claims it has queued.
    private var lastOverdrawer: BudgetHolder?
    private let schedule: () -> Void
    private var isScheduled = false

    /// `schedule` has `grant` called later; the headroom is for what cannot wait, and for other queues.
    public init(
        _ account: BudgetAccount,
        smallBytes: Int,
        leavesHeadroom: Bool,
        schedule: @escaping () -> Void
    ) {
        (self.account, self.smallBytes) = (account, smallBytes)
        (self.leavesHeadroom, self.schedule) = (leavesHeadroom, schedule)
    }

    /// Sets ``smallBytes`` so that all connections together get `totalBytes` at once, within the bounds.
    public func divide(_ totalBytes: Int, among count: Int, within bounds: ClosedRange<Int>) {
        smallBytes = min(max(totalBytes / max(1, count), bounds.lowerBound), bounds.upperBound)
    }

    public var hasWaiters: Bool { !waiting.isEmpty }

    /// Whether connections should give up the memory that they can spare.
    public var isShort: Bool { hasWaiters || !hasRoom(for: 0, of: .soleTenant) }

    /// It is also called at each tick, because other shards and ports free memory without notice.
    public func grant() {
        isScheduled = false
        guard hasWaiters else { return }
        var (granted, refused) = ([Claim](), Set<BudgetHolder>())
        var index = 0
        while index < waiting.count, refused.count < waitingCounts.count {
            let claim = waiting[index]
            let bytes = claim.wantedBytes ?? 0
            let fits =
                !refused.contains(claim.holder)
                && hasRoom(for: bytes - claim.reservedBytes, of: claim.holder)
            let hasTurn = claim.holder != lastOverdrawer || waitingCounts.count == 1
            guard fits || overdrawn == nil && hasTurn else {
                refused.insert(claim.holder)
                index += 1
                continue
            }
            if !fits { overdrawn = claim }
            claim.raise(to: bytes)
            granted.append(claim)
        }
        if overdrawn == nil { scheduleGrants() }
        for claim in granted {
            // The call may release the claim, which drops the closure.
            let resume = claim.onGrant
            resume?()
        }
    }

    private func hasRoom(for bytes: Int, of holder: BudgetHolder) -> Bool {
        let limit = account.limitBytes
        // A tenant that holds little is not bound to its share, or it would wait for another's overdraft.
        let isBound = holder != .soleTenant && account.held(by: holder) > limit / 8
        let room = isBound ? account.available(to: holder) : limit - account.usedBytes
        return room - (leavesHeadroom ? limit / (isBound ? 8 : 4) : 0) >= max(0, bytes)
    }

    private func overdraw(by claim: Claim) -> Bool {
        if overdrawn == nil, !hasWaiters { overdrawn = claim }
        return overdrawn === claim
    }

    private func enqueue(_ claim: Claim, for bytes: Int) {
        guard exchange(&claim.wantedBytes, with: bytes) == nil else { return }
        waiting.append(claim)
        waitingCounts[claim.holder, default: 0] += 1
        BudgetDelay.requests.note()
        if overdrawn == nil { scheduleGrants() }
    }

    private func dequeue(_ claim: Claim) {
        guard claim.wantedBytes.take() != nil,
            let index = waiting.firstIndex(where: { $0 === claim })
        else { return }
        waiting.remove(at: index)
        let count = waitingCounts[claim.holder, default: 1] - 1
        waitingCounts[claim.holder] = count > 0 ? count : nil
    }

    private func scheduleGrants() {
        if hasWaiters, !exchange(&isScheduled, with: true) { schedule() }
    }
}
