import ArgumentParser

/// The `--tenant` option of `acl` and `quota`.
struct TenantOption: ParsableArguments {
    @Option(
        name: .customLong("tenant"),
        help: ArgumentHelp(
            "The tenant; only cluster admins may name another. (default: your own)",
            valueName: "name"
        )
    )
    var name: String?

    func validate() throws {
        // An unset shell variable must not select the tenant that administers the cluster.
        if name == "" { throw ValidationError("--tenant must not be empty.") }
    }
}
