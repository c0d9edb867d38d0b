internal import MartletController
internal import MartletModel

/// The names of the current tenants, and of recently deleted ones, whose last requests may be unrecorded.
struct TenantNames {
    private var tenancy = Tenancy()
    private var deleted: [(id: TenantID, name: String)] = []

    mutating func update(_ current: Tenancy) {
        guard current.version != tenancy.version else { return }
        deleted += tenancy.tenants.filter { current[$0.id] == nil }.map { ($0.id, $0.name) }
        deleted.removeFirst(max(0, deleted.count - MeteringLimits.deletedTenantsMax))
        tenancy = current
    }

    /// A tenant that is not known by name gives its number, as in `#7`.
    subscript(id: TenantID) -> String {
        tenancy[id]?.name ?? deleted.last { $0.id == id }?.name ?? "#\(id.number)"
    }
}
