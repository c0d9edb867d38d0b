extension Identity {
    /// The identity under which a node restores keyspaces in place; no other may import over data.
    public static let replacement: Identity = {
        var identity = backup(in: .default)
        identity.user = "martlet:replace"
        return identity
    }()
}
