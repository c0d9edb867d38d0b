import MartletCLISupport
import MartletClientCore
import MartletHost
import NIOCore
import NIOPosix

#if canImport(Glibc)
import Glibc
#endif

/// Decides whether an instance should be registered.
struct HealthCheck: Sendable {
    enum Probe: Sendable {
        case tcp(Endpoint)

        /// A GET in plain text, which passes with a status from 200 to 399.
        case http(Endpoint, path: String)

        /// A shell command, which passes with exit status 0.
        case command(ByteArgument)
    }

    let probe: Probe
    let interval: Duration

    /// The failures in a row that make an instance unhealthy.
    let failuresMax: Int

    /// Returns once a probe passes, and tells `onFailure` why the first one did not.
    func waitUntilHealthy(onFailure: (String) -> Void) async throws {
        var isFirst = true
        while let failure = await failure() {
            try Task.checkCancellation()
            if isFirst { onFailure(failure) }
            isFirst = false
            try await Task.sleep(for: interval)
        }
    }

    /// Returns the reason of the last failure.
    func waitUntilUnhealthy() async throws -> String {
        var failures = 0
        while true {
            try await Task.sleep(for: interval)
            let failure = await failure()
            try Task.checkCancellation()
            failures = failure == nil ? 0 : failures + 1
            if let failure, failures >= failuresMax { return failure }
        }
    }

    private var timeoutSeconds: Int64 { max(interval.components.seconds, 1) }

    /// Runs the probe, and returns why it failed; nil if it passed.
    private func failure() async -> String? {
        switch probe {
        case .tcp(let endpoint):
            let bootstrap = ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
                .connectTimeout(.seconds(timeoutSeconds))
            let channel = try? await bootstrap.connect(host: endpoint.host, port: endpoint.port)
                .get()
            channel?.close(promise: nil)
            return channel == nil ? "cannot connect to \(endpoint)" : nil
        case .http(let endpoint, let path):
            do throws(ConnectionFailure) {
                let (connection, response) = try await HTTP1Connection.open(
                    endpoint,
                    access: ClientAccess(timeoutSeconds: timeoutSeconds),
                    probe: HTTP1Connection.Request(method: "GET", target: path)
                )
                connection.close()
                let status = response.status
                return (200..<400).contains(status) ? nil : "GET \(path) returned status \(status)"
            } catch {
                return error.description
            }
        case .command(let command): return await failure(of: command)
        }
    }

    private func failure(of command: ByteArgument) async -> String? {
        let child: ChildProcess
        do throws(CLIError) {
            let script = "exec </dev/null >/dev/null\n" + command.escaped
            let words = ["/bin/sh", "-c", script].map { ByteArgument(argument: $0) }
            child = try ChildProcess(words, hasOwnGroup: true)
        } catch {
            return "\(error.failure): \(error.cause)"
        }
        let status = await withTaskGroup(of: Void.self) { tasks in
            tasks.addTask {
                try? await Task.sleep(for: .seconds(timeoutSeconds))
                child.send(SIGKILL)
            }
            defer { tasks.cancelAll() }
            return await child.wait()
        }
        guard status != 128 + SIGKILL else {
            return "the command took more than \(timeoutSeconds) s"
        }
        return status == 0 ? nil : "the command exited with status \(status)"
    }
}
