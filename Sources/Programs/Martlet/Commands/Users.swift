import Configuration
import ArgumentParser
import Bytes
import Client
import Credentials
import Environment
import EtcdWire
import KeyspaceModel
import SystemEnvironment

struct Users: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "user",
        abstract: "Create, list and delete the users of Kafka's port.",
        discussion: """
            A user logs in by SCRAM-SHA-256, SCRAM-SHA-512 or PLAIN. Whether that is demanded, each node's
            --kafka-auth says. A password is typed, or read from the standard input:
              martlet user create alice
              martlet user create alice < password.txt
            """,
        subcommands: [Create.self, SetPassword.self, List.self, Delete.self]
    )

    struct Create: AsyncParsableCommand {
        static let configuration = CommandConfiguration(abstract: "Create a user.")

        @Argument(help: "Its name.")
        var name: String

        @OptionGroup var strength: Strength
        @OptionGroup var endpoints: Endpoints

        func run() async throws {
            try await strength.set(name, isNew: true, by: endpoints)
            print("created user \(name)")
        }
    }

    struct SetPassword: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "password",
            abstract: "Give a user another password; connections that have logged in stay."
        )

        @Argument(help: "The user's name.")
        var name: String

        @OptionGroup var strength: Strength
        @OptionGroup var endpoints: Endpoints

        func run() async throws {
            try await strength.set(name, isNew: false, by: endpoints)
            print("changed the password of \(name)")
        }
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Each user, and how it may log in."
        )

        @Option(name: .shortAndLong, help: "How it is written: table, json or yaml.")
        var output = OutputFormat.table

        @OptionGroup var endpoints: Endpoints

        func run() async throws {
            try await endpoints.withClient { client in
                let response: ListUsersResponse = try await client.call(
                    .listUsers,
                    ListUsersRequest()
                )
                let rows = response.users.map(Row.init)
                OutputValue.list(rows.map(\.value)).show(as: output) {
                    Table.show([Row.heads] + rows.map(\.cells))
                }
            }
        }
    }

    struct Delete: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Delete a user; its connections end."
        )

        @Argument(help: "The user's name.")
        var name: String

        @OptionGroup var endpoints: Endpoints

        func run() async throws {
            try await endpoints.withClient { client in
                let _: DeleteUserResponse = try await client.call(
                    .deleteUser,
                    DeleteUserRequest(name: name)
                )
                print("deleted user \(name)")
            }
        }
    }
}

extension Users {
    /// A user as it is shown.
    private struct Row {
        static let heads = ["USER", "MECHANISMS", "ITERATIONS"]

        let name: String
        let mechanisms: [String]
        let iterations: UInt32

        init(_ user: UserSummary) {
            name = user.name
            mechanisms = user.credentials.compactMap {
                SCRAMMechanism(rawValue: UInt8(truncatingIfNeeded: $0.mechanism))?.name
            }
            iterations = user.credentials.map(\.iterations).min() ?? 0
        }

        var cells: [String] { [name, mechanisms.joined(separator: ","), "\(iterations)"] }

        var value: OutputValue {
            [
                "user": .text(name), "mechanisms": .list(mechanisms.map { .text($0) }),
                "iterations": .number(Int64(iterations)),
            ]
        }
    }

    /// How a password is kept, and the way there.
    struct Strength: ParsableArguments {
        @Option(help: "How dear a guess is to whoever steals what is kept: 4096 to 16384.")
        var iterations = SCRAMCredential.iterationsByDefault

        /// What is kept is made here, so that the password stays on this machine.
        func set(_ name: String, isNew: Bool, by endpoints: Endpoints) async throws {
            let password = try Output.usage { () throws(CLIError) in try sound(for: name) }
            let random = SystemRandomSource()
            let credentials = SCRAMMechanism.allCases.map { mechanism in
                UserCredential(
                    SCRAMCredential(
                        mechanism: mechanism,
                        iterations: iterations,
                        salt: random.bytes(SCRAMCredential.saltBytes),
                        password: password
                    )
                )
            }
            try await endpoints.withClient { client in
                let _: SetUserResponse = try await client.call(
                    .setUser,
                    SetUserRequest(name: name, credentials: credentials, isNew: isNew)
                )
            }
        }

        private func sound(for name: String) throws(CLIError) -> ByteSlice {
            let allowed = SCRAMCredential.iterationsAllowed
            guard allowed.contains(iterations) else {
                throw CLIError(
                    failure: "--iterations \(iterations)",
                    cause: "Kafka's clients take \(allowed.lowerBound) to \(allowed.upperBound)",
                    fix: "--iterations \(SCRAMCredential.iterationsByDefault)"
                )
            }
            return try Password.read(for: name)
        }
    }
}

extension UserCredential {
    fileprivate init(_ credential: SCRAMCredential) {
        self.init(
            mechanism: UInt32(credential.mechanism.rawValue),
            iterations: UInt32(credential.iterations),
            salt: credential.salt,
            storedKey: credential.storedKey,
            serverKey: credential.serverKey
        )
    }
}
