import ArgumentParser
import MartletCLISupport
import MartletClient
import MartletServiceModel

struct ServiceCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "service",
        abstract: "Register service instances, find them, and set their traffic policies.",
        discussion: """
            An instance is listed for as long as heartbeats renew it:
              martlet service run web --address 10.0.0.7:8000 -- ./web-server
              martlet service describe web
            """,
        subcommands: [
            List.self, Describe.self, Watch.self, ServiceRun.self, Register.self, Heartbeat.self,
            Drain.self, Resume.self, SetWeight.self, Deregister.self, ServicePolicyCommand.self,
            ServiceBootstrapCommand.self, ServiceCertificateCommand.self,
        ]
    )

    /// The arguments of a command that acts on a registered instance.
    struct Target: ParsableArguments {
        @Argument(help: "The service's name.")
        var service: String

        @Argument(help: "The instance's ID.")
        var id: String

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func update(draining: Bool? = nil, weight: Int? = nil, verb: String) async throws {
            let instance = try await http.withServices {
                try await $0.discovery.update(id, in: service, draining: draining, weight: weight)
            }
            output.show(instance.value, message: "\(verb) instance \(id) of \(service)")
        }
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List the services that have instances or a policy."
        )

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            let services = try await http.withServices { try await $0.discovery.services() }
            output.show(
                .list(services.map(\.value)),
                table: [ServiceSummary.header] + services.map(\.cells)
            )
        }
    }

    struct Describe: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "describe",
            abstract: "Show a service's instances."
        )

        @Argument(help: "The service's name.")
        var service: String

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            let details = try await http.withServices { try await $0.discovery.service(service) }
            output.show(
                try details.value,
                table: [ServiceInstance.header] + details.instances.map(\.cells)
            )
            if details.instances.isEmpty { Output.note("service \(service) has no instances") }
        }
    }

    struct Watch: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "watch",
            abstract: "Print a service's available instances, and again after each change.",
            discussion: "With -o json, each line is the whole service, as 'describe' shows it."
        )

        @Argument(help: "The service's name.")
        var service: String

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            try await http.withServices { client in
                // Following retries forever, which would hide a wrong endpoint.
                _ = try await client.discovery.service(service)
                for try await details in client.discovery.updates(of: service) {
                    let addresses = details.available.map(\.hostAndPort).joined(separator: " ")
                    if output.format == .yaml { print("---") }
                    output.show(
                        try details.value,
                        message: addresses.isEmpty ? "(none)" : addresses
                    )
                    try Output.check()
                }
            }
        }
    }

    struct Register: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "register",
            abstract: "Register an instance for one TTL; 'run' keeps one registered."
        )

        @OptionGroup var given: InstanceOptions
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            let (instance, timeToLive) = (try given.instance(), try given.timeToLive())
            let listed = try await http.withServices {
                try await $0.discovery.register(instance, in: given.service, timeToLive: timeToLive)
            }
            output.show(
                listed.value,
                message: "registered instance \(listed.id) of \(given.service)"
            )
        }
    }

    struct Heartbeat: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "heartbeat",
            abstract: "Restart an instance's TTL."
        )

        @OptionGroup var target: Target

        func run() async throws {
            let (service, id) = (target.service, target.id)
            let instance = try await target.http.withServices {
                try await $0.discovery.heartbeat(id, in: service)
            }
            target.output.show(instance.value, message: "renewed instance \(id) of \(service)")
        }
    }

    struct Drain: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "drain",
            abstract: "Stop new traffic to an instance, and keep it listed."
        )

        @OptionGroup var target: Target

        func run() async throws { try await target.update(draining: true, verb: "draining") }
    }

    struct Resume: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "resume",
            abstract: "Send traffic to a draining instance again."
        )

        @OptionGroup var target: Target

        func run() async throws { try await target.update(draining: false, verb: "resumed") }
    }

    struct SetWeight: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "set-weight",
            abstract: "Change an instance's share of the traffic."
        )

        @OptionGroup var target: Target

        @Argument(help: "The new weight, from 1 to 10000.")
        var weight: Int

        func run() async throws {
            try await target.update(weight: weight, verb: "set the weight of")
        }
    }

    struct Deregister: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "deregister",
            abstract: "Remove an instance.",
            discussion: "A process that is still running registers again; use 'drain' for that one."
        )

        @OptionGroup var target: Target

        func run() async throws {
            let (service, id) = (target.service, target.id)
            try await target.http.withServices {
                try await $0.discovery.deregister(id, in: service)
            }
            target.output.show(
                ["service": .text(service), "id": .text(id), "deregistered": .flag(true)],
                message: "deregistered instance \(id) of \(service)"
            )
        }
    }
}
