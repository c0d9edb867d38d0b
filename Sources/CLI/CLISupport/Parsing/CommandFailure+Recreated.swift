extension CommandFailure {
    /// The refusal to delete something other than what the user was asked about.
    package init(recreated resource: String) {
        self.init(
            failure: "refusing to delete \(resource)",
            cause: "it was deleted or replaced while the question was shown",
            fix: "nothing was changed; check it, and run the command again"
        )
    }
}
