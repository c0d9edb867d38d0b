package import ArgumentParser

/// The login options of client commands.
package struct LoginOptions: ParsableArguments {
    package init() {}

    @Option(
        name: .customLong("user"),
        help: ArgumentHelp(
            "Log in as this user, with the password from --password-file, MARTLET_PASSWORD or a prompt.",
            valueName: "name"
        )
    )
    package var name: String?

    @Option(
        help: ArgumentHelp("A file whose first line is the password.", valueName: "file"),
        completion: .file()
    )
    package var passwordFile: String?

    @Option(
        help: ArgumentHelp("Log in with the OIDC token in this file.", valueName: "file"),
        completion: .file()
    )
    package var tokenFile: String?

    package func validate() throws {
        if name?.isEmpty == false, tokenFile?.isEmpty == false {
            throw ValidationError("--token-file cannot be combined with --user.")
        }
    }
}
