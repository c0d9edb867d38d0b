public import MartletModel

/// The party that is charged for a resource that tenants share, which decides how much it may take.
///
/// A tenant may hold as much as it leaves free: half of an otherwise unused budget, and less as other
/// tenants fill it. No share is set aside for an idle tenant, yet a tenant that holds little finds room.
public enum BudgetHolder: Sendable, Hashable {
    /// Any client of a cluster whose only tenant is `default`; it may use the whole budget.
    case soleTenant
    case tenant(TenantID)

    /// All clients that have yet to log in to a cluster with tenants; together they count as one tenant.
    case unauthenticated

    /// A cluster admin's administration, which may exceed a full budget by an eighth.
    case admin

    /// The amount that this holder may still take, which is negative if it holds too much.
    ///
    /// `used` is what all holders have taken of `limit`, and includes this holder's `held`.
    public func available(limit: Int, used: Int, held: Int) -> Int {
        switch self {
        case .soleTenant: limit - used
        case .tenant, .unauthenticated: (limit - used - held) >> 1
        case .admin: max(limit - used, max(1, limit / 8) - held)
        }
    }
}

extension Tenancy {
    /// Whether budgets are divided, because a tenant other than `default` exists.
    public var dividesBudgets: Bool { tenants.count > 1 }

    public func holder(of tenant: TenantID) -> BudgetHolder {
        dividesBudgets ? .tenant(tenant) : .soleTenant
    }

    /// The holder of a caller's ordinary requests; the front decides which ones use the admins' reserve.
    public func holder(for identity: Identity) -> BudgetHolder {
        guard dividesBudgets else { return .soleTenant }
        return identity.isAnonymous ? .unauthenticated : .tenant(identity.tenant)
    }
}

/// What each holder has taken of a limit that only one thread uses.
public struct BudgetTally: Sendable {
    public var limit: Int
    public private(set) var used = 0
    private var amounts: [BudgetHolder: Int] = [:]

    public init(limit: Int) { self.limit = limit }

    public func held(by holder: BudgetHolder) -> Int { amounts[holder] ?? 0 }

    /// The amount that the holder may still take, which is negative if it holds too much.
    public func available(to holder: BudgetHolder) -> Int {
        holder.available(limit: limit, used: used, held: held(by: holder))
    }

    /// Takes `amount` regardless of the limit, or releases it if it is negative.
    public mutating func add(_ amount: Int, for holder: BudgetHolder) {
        let held = held(by: holder) + amount
        precondition(held >= 0, "more was released than was taken")
        amounts[holder] = held == 0 ? nil : held
        used += amount
    }
}

extension MetadataImage {
    /// The holder that is charged for work on a keyspace or a partition.
    public func holder(of group: GroupID) -> BudgetHolder {
        guard tenancy.dividesBudgets else { return .soleTenant }
        return .tenant(storedName(of: group).map(payer(of:)) ?? .default)
    }
}

extension TenantID {
    /// The tenant of a group or transactional ID as the coordinators store it; see ``qualify(id:)``.
    public init(owning stored: ByteSlice) {
        guard TenantID.default.localID(of: stored) == nil else {
            self = .default
            return
        }
        let digits = (1..<stored.count).lazy.map { stored[$0] }.prefix { $0 >= UInt8(ascii: "0") }
        self.init(UInt32(String(decoding: Array(digits), as: UTF8.self)) ?? 0)
    }
}
