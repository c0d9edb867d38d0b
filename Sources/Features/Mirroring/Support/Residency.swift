internal import MartletClientCore
internal import MartletEtcdWire
internal import MartletModel

/// The regions in which data may be stored.
struct Residency: Sendable, Equatable {
    /// Nil allows every region, and an empty set none.
    let regions: Set<String>?

    /// An empty list allows every region, as in Martlet's settings.
    init(_ list: [String] = []) { regions = list.isEmpty ? nil : Set(list) }

    private init(regions: Set<String>?) { self.regions = regions }

    /// The restriction of the tenant that `client` is logged in to.
    static func ofTenant(_ client: any KeyspaceAPI) async throws -> Residency {
        do {
            return Residency(try await client.describeTenant(nil).regions)
        } catch {
            if error.isUnimplemented { return Residency() }
            guard error.reason == .permissionDenied else { throw error }
            throw MirrorError.blocked(
                "cannot read the tenant's regions: log in to the source as an admin of the tenant"
            )
        }
    }

    var list: [String] { regions?.sorted() ?? [] }

    func intersection(_ other: Residency) -> Residency {
        guard let regions, let others = other.regions else { return regions == nil ? other : self }
        return Residency(regions: regions.intersection(others))
    }

    /// Whether data that is stored as `placement` allows stays within these regions.
    func contains(_ placement: Residency) -> Bool {
        guard let regions else { return true }
        return placement.regions?.isSubset(of: regions) ?? false
    }

    /// Checks a target that is only known by the region that the operator has named.
    func check(declared region: String?) throws {
        guard !contains(Residency(region.map { [$0] } ?? [])) else { return }
        throw violation(
            region.map { "the target is in \($0)" } ?? "name the target's with --target-region"
        )
    }

    func violation(_ detail: String) -> MirrorError {
        .blocked("restricted to the regions [\(list.joined(separator: ", "))]: \(detail)")
    }
}
