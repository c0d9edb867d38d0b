/// Writes data that is meant to be kept, where a full disk must not go unnoticed.
enum Export {
    static func line(_ text: String) throws(CommandFailure) {
        guard !Output.write(Array(text.utf8) + [0x0a]) else { return }
        throw CommandFailure(
            failure: "the export is incomplete",
            cause: "standard output cannot be written",
            fix: "check the free disk space, and run the command again"
        )
    }
}
