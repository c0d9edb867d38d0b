internal import DequeModule
internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletStreams

/// Bounds one coordinator's memory and divides its limits among the tenants, for one term of leadership.
///
/// A request is charged when it is admitted, before the log has it. Items are then measured in rotation, which
/// returns what was rejected, deleted or has expired. Applying the log never depends on the budget.
final class CoordinatorBudget {
    private struct Charge {
        var measuredBytes = 0

        /// What was admitted since the last measurement; nil if no request was.
        var admittedBytes: Int?
    }

    /// The least time between two measurements of an item, in which admitted changes are applied.
    private static let settleNanoseconds: UInt64 = 1_000_000_000

    /// The bytes of items that one tick measures.
    private static let bytesPerTick = 64 << 10

    /// The 256 MiB of a ListTransactions response must hold the entries of 16 coordinators.
    private static let listedTransactionBytesMax = 16_700_000

    /// Fewer transactional IDs than this take half of that at most.
    private static let fewTransactions = 256

    /// Entries up to this size fit even if the coordinator has as many IDs as it allows.
    private static let shortEntryBytesMax = 160

    private let log: CoordinatorLog
    private let groups: GroupCoordinatorRuntime

    /// Indexed by `CoordinatorResource`; empty until the budget is needed.
    private var tallies: [BudgetTally] = []
    private var listedTransactions = BudgetTally(limit: CoordinatorBudget.listedTransactionBytesMax)
    private var charges: [CoordinatorItem: Charge] = [:]
    private var rotation: Deque<(item: CoordinatorItem, due: Instant)> = []

    /// While there are no tallies, what may be admitted before the whole state is measured again.
    private var headroomBytes = 0

    init(_ log: CoordinatorLog, groups: GroupCoordinatorRuntime) {
        self.log = log
        self.groups = groups
    }

    /// Nil while the state is far below its limit; a new leader measures it before its first request.
    func memoryUsage() -> BudgetTally? {
        if tallies.isEmpty, headroomBytes <= 0, !measureHeadroom(adding: 0) { load() }
        return tallies.isEmpty ? nil : tallies[CoordinatorResource.stateBytes.rawValue]
    }

    /// Charges a consumer group's request; false if it exceeds its tenant's share.
    func admit(_ request: GroupRequest, in state: CoordinatorState) -> Bool {
        guard let (group, bytes) = groups.coordinator.growth(by: request, in: state)
        else { return true }
        let isRestore =
            if case .commitOffsets(let commit) = request { commit.isRestore } else { false }
        return admit(.group(group), growth: bytes, isForced: isRestore)
    }

    /// Charges an item, if it is new, and `growth` more bytes; false if that exceeds its tenant's share.
    func admit(_ item: CoordinatorItem, growth: Int, isForced: Bool = false) -> Bool {
        let listed = item.listedTransactionBytes
        guard isNeeded || listed > Self.shortEntryBytesMax || !takeHeadroom(for: item, growth)
        else { return true }
        if tallies.isEmpty { load() }
        let isNew = charges[item] == nil
        guard isNew || growth > 0 else { return true }
        // The coordinators themselves apply their other limits to a sole tenant.
        let holder = isDivided ? item.holder : .soleTenant
        if isNew, !isForced, listed > max(0, listedTransactions.available(to: holder)) {
            return false
        }
        for resource in CoordinatorResource.allCases
        where holder != .soleTenant || resource == .listedBytes || resource == .stateBytes {
            let needed =
                (isNew ? resource.cost(of: item) : 0) + (resource == .stateBytes ? growth : 0)
            let tally = tallies[resource.rawValue]
            // Unused IDs that fill the budget must not stop the rebalances and transactions of the others.
            let reserve = holder == .soleTenant && !isNew ? tally.limit / 4 : 0
            if !isForced, needed > max(0, tally.available(to: holder) + reserve) { return false }
        }
        if isNew { insert(item.compacted) }
        var charge = charges[item] ?? Charge()
        charge.admittedBytes = (charge.admittedBytes ?? 0) + growth
        set(charge, of: item)
        return true
    }

    /// The memory of the state, or zero while it is not being measured.
    var heldBytes: Int {
        tallies.isEmpty ? 0 : tallies[CoordinatorResource.stateBytes.rawValue].used
    }

    func tick() {
        followPool()
        guard let due = rotation.first?.due, due <= log.host.now, let state = log.state else {
            return
        }
        var work = 0
        while work < Self.bytesPerTick, let (item, due) = rotation.first, due <= log.host.now {
            rotation.removeFirst()
            let bytes = groups.coordinator.footprint(of: item, in: state)
            let admitted = charges[item]?.admittedBytes
            work += CoordinatorResource.stateBytes.cost(of: item) + (bytes ?? 0)
            if let admitted {
                // The latest changes may still be on their way through the log.
                let (now, before) = (bytes ?? 0, charges[item]?.measuredBytes ?? 0)
                set(Charge(measuredBytes: max(now, min(now, before) + admitted)), of: item)
            } else {
                set(Charge(measuredBytes: bytes ?? 0), of: item)
            }
            if bytes == nil, admitted == nil {
                charges[item] = nil
                count(item, times: -1)
            } else {
                rotation.append((item, log.host.now + Self.settleNanoseconds))
            }
        }
    }

    /// Lowers the limit to the room that other state leaves; once the pool is half full, even a small state counts.
    private func followPool() {
        let pool = log.shard.pools.state
        if tallies.isEmpty, pool.usedBytes > pool.limitBytes / 2 { load() }
        guard !tallies.isEmpty else { return }
        let memory = CoordinatorResource.stateBytes
        let limit = pool.limit(
            upTo: memory.limit(log.host.groupSettings),
            atLeast: 0,
            held: heldBytes
        )
        tallies[memory.rawValue].limit = limit
    }

    private var isDivided: Bool { log.shard.metadata?.tenancy.dividesBudgets == true }

    /// A sole tenant's listings can outgrow a response only with share groups or many transactional IDs.
    private var isNeeded: Bool {
        !tallies.isEmpty || isDivided || log.state?.hasShareGroups == true
            || (log.state?.transactionCount ?? 0) >= Self.fewTransactions
    }

    /// Returns false once a quarter of the memory is used; a smaller state needs no work at ticks.
    private func takeHeadroom(for item: CoordinatorItem, _ growth: Int) -> Bool {
        let needed = CoordinatorResource.stateBytes.cost(of: item) + growth
        headroomBytes -= needed
        return headroomBytes >= 0 || measureHeadroom(adding: needed)
    }

    private func measureHeadroom(adding needed: Int) -> Bool {
        guard let state = log.state else { return true }
        let memory = CoordinatorResource.stateBytes
        let used = groups.coordinator.items(in: state).reduce(needed) {
            $0 + memory.cost(of: $1) + (groups.coordinator.footprint(of: $1, in: state) ?? 0)
        }
        let limit = memory.limit(log.host.groupSettings)
        headroomBytes = limit / 2 - used
        return used < limit / 4
    }

    private func load() {
        let settings = log.host.groupSettings
        tallies = CoordinatorResource.allCases.map { BudgetTally(limit: $0.limit(settings)) }
        guard let state = log.state else { return }
        for item in groups.coordinator.items(in: state) {
            insert(item)
            set(
                Charge(measuredBytes: groups.coordinator.footprint(of: item, in: state) ?? 0),
                of: item
            )
        }
    }

    private func insert(_ item: CoordinatorItem) {
        charges[item] = Charge()
        count(item, times: 1)
        rotation.append((item, log.host.now + Self.settleNanoseconds))
    }

    private func count(_ item: CoordinatorItem, times: Int) {
        let holder = item.holder
        listedTransactions.add(times * item.listedTransactionBytes, for: holder)
        for resource in CoordinatorResource.allCases {
            tallies[resource.rawValue].add(times * resource.cost(of: item), for: holder)
        }
    }

    private func set(_ charge: Charge, of item: CoordinatorItem) {
        func total(_ charge: Charge) -> Int { charge.measuredBytes + (charge.admittedBytes ?? 0) }
        let change = total(charge) - total(charges.updateValue(charge, forKey: item) ?? Charge())
        if change != 0 {
            tallies[CoordinatorResource.stateBytes.rawValue].add(change, for: item.holder)
        }
    }
}

extension CoordinatorItem {
    fileprivate var holder: BudgetHolder { .tenant(TenantID(owning: id)) }

    /// The size of the item's entry in a ListTransactions response: its ID, producer and state.
    fileprivate var listedTransactionBytes: Int {
        if case .transaction(let id) = self { id.count + 32 } else { 0 }
    }
}
