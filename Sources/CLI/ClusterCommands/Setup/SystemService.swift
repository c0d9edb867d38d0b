import Glibc
import MartletCLISupport
import MartletHost
import MartletNodeSettings

/// The package's systemd service; see `Packaging/martlet.service`.
enum SystemService {
    static let settingsFile = FilePath.installedSettings
    static let dataDirectory = "/var/lib/martlet"
    static let markerFile = "/var/lib/martlet-marker/started"
    static let logCommand = "journalctl -u martlet -n 20"

    private static let user = "martlet"

    /// Fails unless this process can start the service with the settings at `path`.
    static func checkIsUsable(with path: String) throws {
        let alternative = "add --no-service, and run 'martlet start --config FILE' yourself"
        guard path == settingsFile else {
            throw CLIError(
                failure: "the service does not read \(path)",
                cause: "its unit names \(settingsFile)",
                fix: "remove --config, or \(alternative)"
            )
        }
        guard geteuid() == 0 else {
            throw CommandFailure(
                .denied,
                failure: "this command needs root",
                cause: "it writes \(settingsFile), and starts a systemd service",
                fix: "run it with sudo; or give --config and --data-dir of your own, \(alternative)"
            )
        }
        guard try TextFile.isReachable("/run/systemd/system") else {
            throw CommandFailure(
                failure: "cannot start the service",
                cause: "this machine does not run systemd",
                fix: alternative
            )
        }
        guard hasUser else {
            throw CommandFailure(
                failure: "cannot start the service",
                cause: "the user \(user) does not exist",
                fix: "sudo systemd-sysusers martlet.conf && sudo systemctl daemon-reload"
            )
        }
    }

    private static var hasUser: Bool { getpwnam(user) != nil }

    /// Makes the service the owner of the secrets, and lets everyone read the rest, whatever the umask.
    static func adopt(_ directory: SetupDirectory) async throws {
        guard directory.settingsPath == settingsFile, geteuid() == 0, hasUser else { return }
        var open = [FilePath(settingsFile).directory, settingsFile]
        // Once they are the service's, it could replace them with links.
        if try TextFile.status(of: directory.authorities)?.owner == 0 {
            open += [
                directory.authorities, AuthorityRole.client.certificate(in: directory.authorities),
            ]
        }
        try await run(["chmod", "a+rX"] + open)
        let secrets = try [directory.authorities, directory.adminPassword].filter(
            TextFile.isReachable
        )
        try await run(["chown", "-R", "-h", "\(user):"] + secrets)
    }

    /// Returns once the node has opened its ports.
    static func start() async throws {
        try await run(
            ["systemctl", "enable", "--quiet", "--now", "martlet"],
            fix:
                "see the reason with '\(logCommand)', correct \(settingsFile), and run this command again"
        )
    }

    private static func run(
        _ words: [String],
        fix: String = "remove the cause, and run this command again"
    ) async throws {
        let status = try await ChildProcess(words.map(ByteArgument.init(argument:))).wait()
        guard status != 0 else { return }
        throw CommandFailure(
            failure: "'\(words.joined(separator: " "))' failed",
            cause: "it exited with status \(status)",
            fix: fix
        )
    }
}
