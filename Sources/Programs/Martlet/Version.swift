import MartletCLISupport
import MartletNode
import ArgumentParser
import MartletEtcdFront

extension Version {
    static let text = "martlet \(number) (serves the etcd API as \(ServerVersion.etcd))"
}

struct VersionCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "version",
        abstract: "Print the version."
    )

    @OptionGroup var output: OutputOptions

    func run() {
        output.show(
            ["version": .text(Version.number), "etcd_api": .text("\(ServerVersion.etcd)")],
            message: Version.text
        )
    }
}
