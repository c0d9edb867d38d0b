import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletHost

struct QueueSettings: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "settings",
        abstract: "Show or change a queue's settings; the queue need not exist yet.",
        discussion: """
            Examples:
              martlet queue settings workers
              martlet queue settings workers share.record.lock.duration.ms=60000
              martlet queue settings workers share.record.lock.duration.ms=     the default again
            """
    )

    @Argument(help: "The queue's name.")
    var name: String

    @Argument(help: ArgumentHelp("The settings to change.", valueName: "name=value"))
    var changes: [SettingAssignment] = []

    @Flag(help: "Check the changes, and change nothing.")
    var dryRun = false

    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection") var kafka: KafkaOptions

    func run() async throws {
        try await Queues.withAdmin(kafka) { admin, _ in
            guard !changes.isEmpty else { return show(try await admin.settings(of: name)) }
            let values = Dictionary(changes.map { ($0.name, $0.value) }) { $1 }
            try await admin.changeSettings(of: name, values, isDryRun: dryRun)
            let fields = values.sorted { $0.key < $1.key }.map {
                OutputValue.Field(name: $0.key, value: .optional($0.value))
            }
            output.show(
                ["name": .text(name), "changed": .flag(!dryRun), "settings": .fields(fields)],
                message: "\(dryRun ? "would change" : "changed") "
                    + "\(Count.of(values.count, "setting")) of queue \(name)"
            )
        }
    }

    private func show(_ settings: [ShareGroupSetting]) {
        let rows = settings.map { ($0.name, $0.value, $0.isDefault ? "default" : "queue") }
        output.show(
            .list(rows.map { ["name": .text($0), "value": .optional($1), "source": .text($2)] }),
            table: [["SETTING", "VALUE", "SOURCE"]] + rows.map { [$0, $1 ?? "", $2] }
        )
    }
}
