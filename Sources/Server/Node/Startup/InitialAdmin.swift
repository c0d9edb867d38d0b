internal import MartletClientCore
internal import MartletController
internal import MartletHost
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletOperations
internal import MartletSystemEnvironment
internal import Synchronization

/// Secures a cluster that is being founded, and keeps clients out until then.
///
/// Every founder tries, and the first succeeds. A file in the data directory carries the duty over a crash,
/// so that the setting neither leaves a new cluster open nor changes one that has served.
public final class InitialAdmin: Sendable {
    public static let user = "admin"

    struct NotSecuredYet: Error {}

    private let isWaiting: Atomic<Bool>
    private let task = Mutex<Task<Void, Never>?>(nil)
    private let password: String?
    private let marker: String

    private static let retryInterval = Duration.milliseconds(100)
    private static let warningInterval = Duration.seconds(10)

    init(_ configuration: NodeConfiguration) {
        password = configuration.initialAdminPassword
        marker = Self.marker(in: configuration.dataDirectory)
        isWaiting = Atomic(password != nil)
    }

    var isPending: Bool { isWaiting.load(ordering: .acquiring) }

    /// The HTTP ports stay open for probes; their API serves nobody until logins are required.
    func admit(to listener: ListenerConfiguration) throws(NotSecuredYet) {
        if listener.service != .http, isPending { throw NotSecuredYet() }
    }

    func start(on node: LocalNode, log: Log) {
        guard let password else { return }
        let work = Task { [self] in
            var nextWarning = ContinuousClock.now + Self.warningInterval
            while true {
                do {
                    try await Self.secure(node, password: password, log: log)
                    break
                } catch {
                    if .now >= nextWarning {
                        nextWarning = .now + Self.warningInterval
                        let message = "clients are refused until the initial admin is created"
                        log.tell(LogRecord(.warn, message, [.text("error", "\(error)")]))
                    }
                }
                guard (try? await Task.sleep(for: Self.retryInterval)) != nil else { return }
            }
            // If this fails, the next start finds that the cluster has an admin.
            FileSystem.discard(marker)
            isWaiting.store(false, ordering: .releasing)
        }
        task.withLock { $0 = work }
    }

    func stop() async {
        let work = task.withLock { $0.take() }
        work?.cancel()
        await work?.value
    }

    private static func secure(_ node: LocalNode, password: String, log: Log) async throws {
        let image = try await node.currentMetadata()
        // Admins remain after `cluster secure --disable`, which a late founder must not undo.
        guard !image.tenancy.requiresAuthentication, image.tenancy.defaultTenant.admins.isEmpty
        else { return }
        let client = node.client(
            as: .maintenance(in: .default),
            from: SessionPeer(host: "", isLoopback: true)
        )
        if image.users[user] == nil {
            try await client.perform(
                SetUserRequest(name: user, password: ByteSlice(password), isNew: true)
            )
        }
        let request = SetSecurityRequest(requiresAuthentication: true, admins: [user])
        try await client.perform(SetSecurity(request, proven: Identity(user: user)))
        log.tell(LogRecord(.info, "the new cluster requires logins", [.text("admin", user)]))
    }

    private static func marker(in directory: String) -> String { "\(directory)/securing" }

    /// Returns the password if this node has yet to see its new cluster secured; call it before recovery.
    static func password(
        for node: NodeConfiguration,
        in directory: DataDirectory
    ) throws(CLIError) -> String? {
        let marker = marker(in: node.dataDirectory)
        guard let file = node.initialAdminPasswordFile, node.admission == nil else {
            FileSystem.discard(marker)
            return nil
        }
        if try TextFile.isReachable(marker) { return try password(in: file) }
        do throws(DataDirectoryError) {
            if try directory.hasJournalOrWatermarks() { return nil }
        } catch {
            throw error.complaint
        }
        let password = try password(in: file)
        do throws(FileError) {
            try FileSystem.create(marker, contents: [], permissions: 0o600)
            try FileSystem.syncDirectory(node.dataDirectory)
        } catch {
            throw CLIError(
                failure: "cannot write \(marker)",
                cause: error.reason,
                fix: "check the data directory's permissions and free space"
            )
        }
        return password
    }

    private static func password(in file: String) throws(CLIError) -> String {
        let line = try TextFile.readSecret(file).unicodeScalars.prefix { $0 != "\n" && $0 != "\r" }
        guard !line.isEmpty, !line.contains(where: { $0 == "\0" || $0 == "\u{fffd}" }) else {
            throw CLIError(
                failure: "\(file) has no password for the initial admin",
                cause: "its first line is empty, or is not valid text",
                fix: "put the password on the first line, in UTF-8"
            )
        }
        return String(line)
    }
}
