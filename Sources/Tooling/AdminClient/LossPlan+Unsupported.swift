public import MartletResources

extension LossPlan {
    /// Stands in for a plan without risks, if `rejection` says that the node's route has no dry run.
    ///
    /// Released nodes have no error code for that, so only their text tells.
    public init?(ifUnsupported rejection: String) {
        guard rejection.contains("unknown query parameter 'dry_run'") else { return nil }
        self.init(
            "make this change",
            effects: ["the node runs an older version, which cannot list what this discards"]
        )
    }
}
