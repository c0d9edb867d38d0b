internal import DequeModule
internal import MartletController

/// Paces DNS queries by the tenant whose names they ask for.
///
/// Only a few of a tenant's queries are worked on at once. Its backlog therefore waits here, and not in
/// the threads and actors that all tenants share.
struct QueryQueue<Query> {
    private struct Lane {
        var waiting: Deque<Query> = []
        var turnCount = 0
    }

    private var lanes: [BudgetHolder: Lane] = [:]
    private var inProgress = BudgetTally(limit: DiscoveryLimits.queriesMax)

    /// Returns false if the holder's share is used up; otherwise `finish` must follow the query's turn.
    mutating func append(_ query: Query, for holder: BudgetHolder) -> Bool {
        guard inProgress.available(to: holder) > 0 else { return false }
        inProgress.add(1, for: holder)
        lanes[holder, default: Lane()].waiting.append(query)
        return true
    }

    /// The holder's oldest query, if it may start now.
    mutating func beginTurn(of holder: BudgetHolder) -> Query? {
        guard holder == .soleTenant || lanes[holder]?.turnCount != DiscoveryLimits.tenantQueryTurns,
            let query = lanes[holder]?.waiting.popFirst()
        else { return nil }
        lanes[holder]?.turnCount += 1
        return query
    }

    mutating func endTurn(of holder: BudgetHolder) { lanes[holder]?.turnCount -= 1 }

    mutating func finish(for holder: BudgetHolder) {
        inProgress.add(-1, for: holder)
        if inProgress.held(by: holder) == 0 { lanes[holder] = nil }
    }
}
