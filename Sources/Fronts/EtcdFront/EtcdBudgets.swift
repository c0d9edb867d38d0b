internal import MartletSessions
internal import Synchronization

/// The node-wide limits of the etcd front; all fronts of a node must share one instance.
public final class EtcdBudgets: Sendable {
    /// Incomplete requests, and requests on their way to another shard or node.
    let requests: ByteBudget
    let requestsInTransit: SharedLimit

    /// Responses that wait for their clients, and responses on their way to another shard or node.
    let responses: ByteBudget
    let responsesInTransit: SharedLimit

    let connections = SharedLimit(Limits.connectionsMax)
    let recipes = SharedLimit(Limits.recipesMax)
    let tokens = SharedLimit(Limits.tokensMax)
    let loginThrottle = LoginThrottle()

    public init(_ settings: EtcdFrontSettings) {
        requests = ByteBudget(limitBytes: settings.requestBudgetBytes)
        requestsInTransit = SharedLimit(settings.requestBudgetBytes)
        responses = ByteBudget(limitBytes: settings.responseBudgetBytes)
        responsesInTransit = SharedLimit(settings.responseBudgetBytes)
    }
}

/// A counted resource that one shard may reserve and another release.
final class SharedLimit: Sendable {
    private let limit: Int
    private let count = Atomic(0)

    init(_ limit: Int) { self.limit = limit }

    var used: Int { count.load(ordering: .relaxed) }

    var isExhausted: Bool { used >= limit }

    /// Takes `amount` regardless of the limit, or releases it if it is negative.
    func adjust(by amount: Int) { if amount != 0 { release(-amount) } }

    /// Takes `amount` unless the limit is already reached, so one reservation may overshoot it.
    ///
    /// `usedElsewhere` is usage that counts against the same limit but is tracked separately.
    func reserve(_ amount: Int, usedElsewhere: Int = 0) -> Bool {
        if count.add(amount, ordering: .relaxed).oldValue + usedElsewhere < limit { return true }
        release(amount)
        return false
    }

    func release(_ amount: Int) {
        let rest = count.subtract(amount, ordering: .relaxed).newValue
        precondition(rest >= 0, "more was released than was reserved")
    }
}
