internal import MartletController
internal import MartletModel
internal import MartletNodeRuntime

/// The tokens that were used here lately.
///
/// As in etcd, a token is good for some minutes after it was given, and on each node for as long after it
/// was last used there. So what is remembered is no state that anybody would miss: whoever comes with a
/// token too old logs in again.
struct TokenTable {
    private struct Name: Hashable {
        var group: GroupID
        var text: ByteSlice
    }

    private struct Use {
        var login: Login

        /// With which it was signed; another one ends it.
        var key: ByteSlice

        var expiry: Instant
        let lease: BudgetLease
    }

    private var uses: [Name: Use] = [:]
    private var sweepAt = Instant.zero

    /// Counts the tokens that all shards remember.
    private let limit: SharedBudget
    private let lifetime: TokenLifetime

    init(limit: SharedBudget, lifetime: TokenLifetime) {
        self.limit = limit
        self.lifetime = lifetime
    }

    /// Forgets expired tokens every few minutes.
    mutating func sweep(at now: Instant) {
        guard now >= sweepAt else { return }
        sweepAt = now + Limits.tokenNanoseconds
        uses = uses.filter { isGood($0.value, at: now) }
    }

    /// Whose token it is, if it was used here lately; now it was again.
    mutating func login(
        by text: ByteSlice,
        in group: GroupID,
        signedBy key: ByteSlice,
        at now: Instant
    ) -> Login? {
        let name = Name(group: group, text: text)
        guard let use = uses[name], use.key == key, isGood(use, at: now) else { return nil }
        uses[name]?.expiry = lifetime.renewed(use.expiry, at: now)
        return use.login
    }

    /// Postpones the expiry of a token, whichever key signed it; false if it is unknown or has expired.
    mutating func renew(_ text: ByteSlice, in group: GroupID, at now: Instant) -> Bool {
        let name = Name(group: group, text: text)
        guard let use = uses[name], isGood(use, at: now) else { return false }
        uses[name]?.expiry = lifetime.renewed(use.expiry, at: now)
        return true
    }

    /// One that finds no room is good for as long as it would be unused.
    mutating func insert(
        _ login: Login,
        by text: ByteSlice,
        in group: GroupID,
        signedBy key: ByteSlice,
        until expiry: Instant,
        for holder: BudgetHolder
    ) {
        let name = Name(group: group, text: text.compacted)
        guard let lease = uses[name]?.lease ?? limit.lease(for: holder) else { return }
        uses[name] = Use(login: login, key: key, expiry: expiry, lease: lease)
    }

    private func isGood(_ use: Use, at now: Instant) -> Bool {
        now <= use.expiry
    }
}
