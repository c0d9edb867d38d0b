import ArgumentParser

/// The login options of client commands.
struct LoginOptions: ParsableArguments {
    @Option(
        name: .customLong("user"),
        help: ArgumentHelp(
            "Log in as this user, with the password from --password-file, MARTLET_PASSWORD or a prompt.",
            valueName: "name"
        )
    )
    var name: String?

    @Option(
        help: ArgumentHelp("A file whose first line is the password.", valueName: "file"),
        completion: .file()
    )
    var passwordFile: String?
}
