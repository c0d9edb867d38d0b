internal import MartletModel

/// Finds the items that must leave a caller's trash for the creations of one request to fit (ADR 96).
public struct TrashRoom {
    /// The metadata without the items that were chosen so far.
    public private(set) var image: MetadataImage

    /// The same with the request's earlier creations.
    private var projected: MetadataImage

    private let tenant: TenantID
    private let includesTenants: Bool

    /// `includesTenants` is for a cluster admin, whose trash also has the deleted tenants.
    public init(_ image: MetadataImage, of tenant: TenantID, includesTenants: Bool) {
        (self.image, projected) = (image, image)
        self.tenant = tenant
        self.includesTenants = includesTenants
    }

    /// The fewest of the oldest items without which the record is accepted; none if it is anyway, or never.
    ///
    /// `fitsShare` checks the limits that the controller does not enforce.
    public func items(
        toPurgeFor record: ClusterRecord,
        fitsShare: (MetadataImage) -> Bool = { _ in true }
    ) -> [TrashItem] {
        func fits(without items: ArraySlice<TrashItem>) -> Bool {
            if case .refused = projected.purging(items).preview(record) { return false }
            return fitsShare(image.purging(items))
        }
        guard concerns(record), !fits(without: []) else { return [] }
        let candidates = self.candidates(for: record)
        guard !candidates.isEmpty, fits(without: candidates[...]) else { return [] }
        var (tooFew, enough) = (0, candidates.count)
        while enough - tooFew > 1 {
            let middle = (tooFew + enough) / 2
            if fits(without: candidates[..<middle]) { enough = middle } else { tooFew = middle }
        }
        return Array(candidates[..<enough])
    }

    /// Notes that the record is proposed after the purge of these items.
    public mutating func admit(_ record: ClusterRecord, purging items: [TrashItem]) {
        guard concerns(record) else { return }
        image = image.purging(items[...])
        var controller = Controller(image: projected.purging(items[...]))
        _ = controller.apply(image.addingCapacities(to: record))
        projected = controller.image
    }

    private func concerns(_ record: ClusterRecord) -> Bool {
        record.isSubjectToCapacity && !image.trash.items.isEmpty
    }

    /// Whole tenants go last, and never just to free their name.
    private func candidates(for record: ClusterRecord) -> [TrashItem] {
        let own = image.tenancy[tenant].map(image.trash.items(of:)) ?? []
        var tenants = image.trash.items.filter { includesTenants && $0.deletion.kind == .tenant }
        if case .tenancyChanged(.tenantCreated(let name, _, _, _)) = record {
            tenants.removeAll { $0.deletion.name == name }
        }
        return (own + tenants).filter { image.expiryPause(of: $0) == nil }
    }
}

extension MetadataImage {
    /// The image as it would be without these items.
    public func purging(_ items: ArraySlice<TrashItem>) -> MetadataImage {
        var controller = Controller(image: self)
        for item in items { _ = controller.apply(.trashChanged(.purged(item.id))) }
        return controller.image
    }
}
