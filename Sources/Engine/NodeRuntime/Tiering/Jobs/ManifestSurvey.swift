internal import MartletModel

/// A partition's manifests in all histories, from a listing that agrees with its inventory (docs/design/backups.md).
struct ManifestSurvey {
    /// The manifests and deletion markers.
    let objects: [StoredObject]
    let keys: RemoteKeys
    let group: GroupID
    let history: String

    /// The inventory's manifests of other histories that have vanished without being released.
    var missing: [ManifestName] = []

    /// The inventory's manifests of this history that are gone without having been replaced.
    var vanished: [ManifestName] = []

    /// Whether the inventory cannot be decoded, so that `missing` may be incomplete.
    var isInventoryDamaged = false

    /// The objects of this cluster's history.
    var own: [StoredObject] {
        let prefix = keys.manifests(of: group, in: history)
        return objects.filter { $0.key.hasPrefix(prefix) }
    }

    /// The manifests of other histories.
    var foreign: [ManifestName] {
        objects.compactMap { keys.manifestName($0.key) }.filter { $0.history != history }
    }

    /// Fails if the listing omits a manifest that exists.
    static func take(
        of group: GroupID,
        _ context: TieringContext,
        _ keys: RemoteKeys,
        then done: @escaping Then<ManifestSurvey>
    ) {
        // The inventory is read first, so its manifests were written before the listing began.
        context.download(
            keys.inventory(of: group),
            then: { (result: Result<ManifestInventory?, TieringError>) in
                var recorded: [ManifestName] = []
                var isDamaged = false
                switch result {
                case .success(let inventory):
                    recorded = inventory?.names ?? []
                    isDamaged = inventory == nil
                // There is none yet; the next manifest comes with one.
                case .failure(.damaged): break
                case .failure(let error): return done(.failure(error))
                }
                let listed: Then<[StoredObject]> = onSuccess(else: done) {
                    [recorded, isDamaged] objects in
                    ManifestSurvey(
                        objects: objects,
                        keys: keys,
                        group: group,
                        history: context.history,
                        isInventoryDamaged: isDamaged
                    )
                    .check(recorded[...], context, then: done)
                }
                context.listAll(keys.manifests(of: group), then: listed)
            },
            decode: { (bytes: ByteSlice) throws(DecodeError) -> ManifestInventory? in
                try? ManifestInventory(decoding: bytes, keys)
            }
        )
    }

    /// Writes an inventory of the other histories' manifests and of `added`, which must exist.
    func record(_ added: [ManifestName], _ context: TieringContext, then done: @escaping Then<Void>)
    {
        // A replacement would let sweeps resume without the manifests that it named.
        guard !isInventoryDamaged else { return done(.success(())) }
        let (key, inventory) = (
            keys.inventory(of: group), ManifestInventory(foreign + missing + added)
        )
        let request: StoreRequest =
            inventory.names.isEmpty ? .delete([key]) : .put(key, inventory.encoded(keys))
        context.request(request) { done($0.map { _ in }) }
    }

    private func check(
        _ recorded: ArraySlice<ManifestName>,
        _ context: TieringContext,
        then done: @escaping Then<ManifestSurvey>
    ) {
        guard let name = recorded.first else { return done(.success(self)) }
        let (key, rest) = (keys.key(of: name), recorded.dropFirst())
        guard !objects.contains(where: { $0.key == key }) else {
            return check(rest, context, then: done)
        }
        let released: Then<StoredObject?> = onSuccess(else: done) { marker in
            var survey = self
            if marker == nil { survey.missing.append(name) }
            survey.check(rest, context, then: done)
        }
        let found: Then<StoredObject?> = onSuccess(else: done) { manifest in
            guard manifest == nil else {
                return done(.failure(.unavailable("a listing omits \(key), which exists")))
            }
            let existing = objects.compactMap { keys.manifestName($0.key) }
            switch name.absence(among: existing, currentHistory: history) {
            case .replaced: check(rest, context, then: done)
            case .missing:
                var survey = self
                survey.vanished.append(name)
                survey.check(rest, context, then: done)
            case .missingUnlessReleased:
                context.head(keys.releaseMarker(of: name.history), then: released)
            }
        }
        context.head(key, then: found)
    }
}
