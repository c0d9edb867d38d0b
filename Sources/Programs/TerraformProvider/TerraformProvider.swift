import FoundationEssentials
import Glibc

/// The executable `terraform-provider-martlet`, which Terraform or OpenTofu starts as a plugin.
@main
enum TerraformProvider {
    /// It is synchronous, because the test executable cannot link a second module with an async `main`.
    static func main() {
        // Ctrl-C reaches the whole process group, and Terraform then lets changes in progress finish.
        signal(SIGINT, SIG_IGN)
        signal(SIGPIPE, SIG_IGN)
        Task { @concurrent in await serve() }
        while true { pause() }
    }

    private static func serve() async -> Never {
        let environment = ProcessInfo.processInfo.environment
        let service = ProviderService(environment: environment)
        do {
            let handshake = try Handshake(environment: environment)
            try await PluginServer(handshake: handshake, respond: service.respond).run()
            exit(0)
        } catch {
            let message = Array("\(error)\n".utf8)
            _ = write(STDERR_FILENO, message, message.count)
            exit(1)
        }
    }
}
