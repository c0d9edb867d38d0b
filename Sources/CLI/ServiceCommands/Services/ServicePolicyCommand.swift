import ArgumentParser
import MartletCLISupport
import MartletClient
import MartletServiceModel

struct ServicePolicyCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "policy",
        abstract: "Manage a service's policy: DNS, routes, retries, ejection and mutual TLS.",
        subcommands: [Get.self, Replace.self, Delete.self]
    )

    struct Get: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "get",
            abstract: "Print a service's policy, in the form that 'set' reads."
        )

        @Argument(help: "The service's name.")
        var service: String

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            let details = try await http.withServices { try await $0.discovery.service(service) }
            let value = try details.policy.value
            value.show(as: output.format) { print(value.yaml) }
            if details.policyRevision == 0 {
                Output.note("service \(service) has no policy; these are the defaults")
            }
        }
    }

    struct Replace: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "set",
            abstract: "Replace a service's whole policy.",
            discussion: "An invalid policy is rejected, and the old one stays."
        )

        @Argument(help: "The service's name.")
        var service: String

        @Option(
            name: .shortAndLong,
            help: "The policy as YAML or JSON, or - for standard input.",
            completion: .file()
        )
        var file: String

        @Option(help: "Fail unless the policy is at this revision; 0 means that there is none.")
        var ifRevision: Int64?

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            var request = try ServiceRequest(
                "discovery.set_policy",
                .put,
                ["services", service, "policy"],
                query: ["if_revision": ifRevision.map { "\($0)" }]
            ).with(PolicyFile.read(file))
            let result = try await http.withServices { client -> [String: Int64] in
                guard try await confirmation.approve(request, with: client) else { return [:] }
                if !confirmation.acceptedRisks.isEmpty {
                    request.query["accept"] = confirmation.acceptedRisks.joined(separator: ",")
                }
                return try await client.call(request)
            }
            let revision = result["revision"]
            output.show(
                ["service": .text(service), "revision": .integer(revision)],
                message: revision.map { "set the policy of \(service) at revision \($0)" }
                    ?? "would set the policy of \(service)"
            )
        }
    }

    struct Delete: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "delete",
            abstract: "Return a service to the defaults: no DNS, no routes and no mutual TLS."
        )

        @Argument(help: "The service's name.")
        var service: String

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            let request = ServiceRequest(
                "discovery.policy",
                .delete,
                ["services", service, "policy"]
            )
            try await http.withServices { client in
                guard try await confirmation.approve(request, with: client) else { return }
                try await client.discovery.deletePolicy(of: service)
            }
            output.show(
                ["service": .text(service), "deleted": .flag(!confirmation.dryRun)],
                message:
                    "\(confirmation.dryRun ? "would delete" : "deleted") the policy of \(service)"
            )
        }
    }
}
