extension LossPlan {
    public init(raisingFeatureLevel current: Int64, to level: Int64) {
        self.init(
            "raise the feature level to \(level)",
            effects: level > current ? ["no node can return to an older version afterwards"] : []
        )
    }
}
