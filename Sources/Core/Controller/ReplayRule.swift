/// A rule for applying records that began at a feature level up to the previous release's.
///
/// Only the replay of an older log meets a lower level, and it must have the result that it had then.
enum ReplayRule {
    case systemKeyspaces, identifierResets, durablePartitions, cacheHandover

    fileprivate var level: FeatureLevel {
        switch self {
        case .systemKeyspaces: FeatureLevel(10)
        case .identifierResets: FeatureLevel(14)
        case .durablePartitions, .cacheHandover: FeatureLevel(15)
        }
    }
}

extension MetadataImage {
    /// Whether the rule is in force; all are in a new cluster where no node has registered yet.
    func applies(_ rule: ReplayRule) -> Bool { level ?? .previousRelease >= rule.level }
}
