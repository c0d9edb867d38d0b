import MartletCLISupport
import MartletNode
import ArgumentParser
import MartletNodeSettings

struct Start: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "start",
        abstract: "Start a node.",
        usage: "martlet start [<settings>]",
        discussion: """
            A single node:
              martlet start --dev
            A founding node of a cluster:
              martlet start --name n1 --data-dir DIR --etcd HOST:PORT --kafka HOST:PORT \\
                --cluster n1=HOST:PORT,n2=HOST:PORT,n3=HOST:PORT
            A node that joins, after 'martlet cluster add HOST:PORT':
              martlet start --name n4 --data-dir DIR --peer HOST:PORT --join HOST:PORT
            Other hosts need peer TLS and a login, or on a trusted network --allow-anonymous all.

            Each flag is also a variable (--data-dir is MARTLET_DATA_DIR) and a key in the \
            --config file. Flags override variables, which override the file. etcd's flags, ETCD_* \
            variables and --config-file are accepted too. 'martlet config show' prints the result.
            """
    )

    @OptionGroup var settings: SettingsArguments

    func run() async throws {
        let configuration = try Output.usage { () throws(CLIError) in
            try settings.load().nodeConfiguration(available: .ofThisProcess())
        }
        do {
            try await Server.run([configuration]) { nodes in
                for node in nodes { print(Banner(node: node.configuration)) }
            }
        } catch let error as CLIError {
            Output.printError(error)
            throw error.kind == .final ? ExitCode.removed : ExitCode.failure
        }
    }
}
