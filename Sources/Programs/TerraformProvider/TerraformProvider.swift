import FoundationEssentials
import Glibc

/// The executable `terraform-provider-martlet`, which Terraform or OpenTofu starts as a plugin.
@main
enum TerraformProvider {
    static func main() async {
        // Ctrl-C reaches the whole process group, and Terraform then lets changes in progress finish.
        signal(SIGINT, SIG_IGN)
        signal(SIGPIPE, SIG_IGN)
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
