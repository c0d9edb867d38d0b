import Configuration
import ArgumentParser
import Client

#if canImport(Glibc)
import Glibc
#endif

/// Who gives a command, where nodes ask for it.
struct LoginOptions: ParsableArguments {
    @Option(
        name: .customLong("user"),
        help: "Whom to log in as; the password is in --password-file or MARTLET_PASSWORD."
    )
    var name: String?

    @Option(help: "A file whose first line is the password.")
    var passwordFile: String?

    func user() throws(CLIError) -> ClientAccess.User? {
        guard let name else { return nil }
        let password: String?
        if let passwordFile {
            password = try Password.read(from: passwordFile)
        } else {
            password = getenv("MARTLET_PASSWORD").map { String(cString: $0) }
        }
        guard let password else {
            throw CLIError(
                failure: "--user \(name) has no password",
                cause: "it is not taken from the command line, which others on the machine can see",
                fix: "--password-file FILE   (or MARTLET_PASSWORD in the environment)"
            )
        }
        return ClientAccess.User(name: name, password: password)
    }
}
