internal import MartletController
internal import MartletEnvironment
internal import MartletHost
internal import MartletOperations

/// The cluster admin that started a job, which runs only while that user keeps the role.
///
/// The job outlasts the login itself: an expired token, a logout or a new password does not stop it.
struct JobAdmin: Sendable {
    private static let pollInterval: Duration = .milliseconds(100)
    private static let lost: CLIError = CLIError(
        failure: "the job was stopped",
        cause: "the user that started it was deleted, or is no longer a cluster admin",
        fix: "start it again as a cluster admin"
    )

    private var identity: Identity
    private let host: String
    private let node: LocalNode
    private let started: Int64 = Runtime.wallMilliseconds

    init(_ identity: Identity, from host: String, on node: LocalNode) {
        self.identity = identity
        self.identity.proof = LoginProof(groups: identity.proof?.groups ?? [])
        self.host = host
        self.node = node
    }

    /// Throws if the node's metadata shows that the job must stop.
    func confirm() async throws(CLIError) {
        guard let tenancy = await node.metadata()?.tenancy else { return }
        let deleted = identity.user.flatMap {
            tenancy.defaultTenant.access.deletionTime(of: .user($0))
        }
        if deleted ?? .min >= started { throw Self.lost }
        // In an open cluster, the ACLs that a job restores may take its caller's rights away.
        guard tenancy.requiresAuthentication else { return }
        guard Permissions(of: identity, from: host, in: tenancy).isClusterAdmin else {
            throw Self.lost
        }
    }

    /// Returns why the job must stop, or nil once the task is cancelled.
    func awaitLoss() async -> CLIError? {
        repeat {
            do throws(CLIError) { try await confirm() } catch { return error }
        } while (try? await Runtime.sleep(for: Self.pollInterval)) != nil
        return nil
    }
}
