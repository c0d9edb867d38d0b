/// How far `--force-new-cluster` has come on a data directory; the raw values are in `node.json`.
public enum ForcedStage: String, Sendable, Codable {
    /// The journals may be partly rewritten. The next start finishes that, with or without the setting.
    case started

    /// The same, but it needs other survivors' directories, so only `martlet recover` can finish it.
    case merging

    /// The setting is ignored, until the node has started once without it.
    case finished
}
