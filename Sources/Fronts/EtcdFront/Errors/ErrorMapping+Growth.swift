internal import MartletEtcdWire

extension ErrorMapping {
    /// Why a single node with these contents in its default store cannot get a peer; nil if it can.
    static func growthRefused(by held: StoreInventory) -> GRPCStatus? {
        guard held.problem.isEmpty else {
            return GRPCStatus(
                .unavailable,
                "martlet: cannot tell whether a new member would need objects in this node's data "
                    + "directory: \(held.problem)"
            )
        }
        let contents: [String] =
            (held.contents.contains(.tiered) ? ["tiered topics"] : [])
            + (held.backups.isEmpty ? [] : ["backups"])
        guard !contents.isEmpty else { return nil }
        return GRPCStatus(
            .failedPrecondition,
            "martlet: refusing to add a member, which could not read the "
                + "\(contents.joined(separator: " and ")) in this node's data directory; stop the "
                + "node, run 'martlet object-store copy DATA_DIR/objects --object-store STORE', and "
                + "start it and each new node with --object-store STORE; see "
                + "docs/operations/object-store.md#leave-the-default-store"
        )
    }
}
