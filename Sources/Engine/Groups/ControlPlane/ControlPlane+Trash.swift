public import MartletController
internal import MartletModel

extension ControlPlane {
    /// Proposes a purge that no client has asked for, unless automatic deletion is paused by then.
    public func propose(_ purge: TrashPurge) {
        requests.propose(.trashChanged(.expired(purge.item.id)))
        guard let group = cluster.image.groups(of: purge.item).first else { return }
        proposedPurges[purge.item.id] = (purge, group)
    }

    /// The purges from `propose(_:)` that have taken effect since the last call.
    ///
    /// A restore can overtake a proposal, so only an item whose groups are gone was purged.
    public func takeFinishedPurges() -> [TrashPurge] {
        guard !proposedPurges.isEmpty else { return [] }
        let image = cluster.image
        let ended = proposedPurges.keys.sorted().filter { image.trash.items[key: $0] == nil }
        return ended.compactMap { proposedPurges.removeValue(forKey: $0) }
            .filter { image.storedName(of: $0.group) == nil }.map(\.purge)
    }
}
