import ArgumentParser
import MartletCLISupport
import MartletClient
import MartletHost
import MartletServiceModel

struct FlagList: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "list",
        abstract: "List the flag sets, or the flags of one."
    )

    @Option(
        name: [.customShort("s"), .customLong("set")],
        help: ArgumentHelp("List this set's flags.", valueName: "name")
    )
    var name: String?

    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection") var http: HTTPOptions

    func run() async throws {
        try await http.withServices { client in
            if let name { return show(try await client.flags.get(name).definition) }
            let sets = try await client.flags.list()
            output.show(
                .list(sets.map(\.output)),
                table: [["SET", "VERSION", "FLAGS", "CHANGED", "USER"]]
                    + sets.map {
                        [$0.name, "\($0.number)", "\($0.flagCount)", $0.time, $0.user ?? "-"]
                    }
            )
        }
    }

    private func show(_ definition: FlagDefinition) {
        var values: [OutputValue] = []
        var rows = [["FLAG", "STATE", "DEFAULT", "TARGETING", "VARIANTS"]]
        for (key, flag) in (definition.document["flags"]?.object ?? [:]).sortedByName {
            let (state, preset) = (flag["state"]?.string ?? "", flag["defaultVariant"]?.string)
            let hasTargeting = flag["targeting"]?.object?.isEmpty == false
            let variants = (flag["variants"]?.object ?? [:]).keys.sorted()
            values.append([
                "key": .text(key), "state": .text(state), "default_variant": .optional(preset),
                "targeting": .flag(hasTargeting), "variants": .texts(variants),
            ])
            rows.append([
                key, state, preset ?? "-", hasTargeting ? "yes" : "no",
                variants.joined(separator: ","),
            ])
        }
        output.show(.list(values), table: rows)
    }
}

struct FlagGet: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "get",
        abstract: "Print a flag set's definition, as 'apply' takes it, or one flag."
    )

    @Argument(help: "The flag's key; by default the whole set.") var flag: String?
    @OptionGroup var set: FlagSetOption

    @Option(help: ArgumentHelp("Print this version from the history.", valueName: "version"))
    var at: Int64?

    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection") var http: HTTPOptions

    func run() async throws {
        var value = try await http.withServices { try await $0.flags.get(set.name, version: at) }
            .definition.document
        if let flag {
            guard let found = value["flags"]?[flag] else {
                throw CommandFailure(missingFlag: flag, in: set.name)
            }
            value = found
        }
        value.output.show(as: output.format) {
            print(String(decoding: value.json(isIndented: true), as: UTF8.self))
        }
    }
}

struct FlagHistory: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "history",
        abstract: "List a flag set's versions, newest first."
    )

    @OptionGroup var set: FlagSetOption
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection") var http: HTTPOptions

    func run() async throws {
        let versions = try await http.withServices { try await $0.flags.history(of: set.name) }
        output.show(
            .list(versions.map(\.output)),
            table: [["VERSION", "TIME", "USER", "CHANGES", "COMMENT"]]
                + versions.map {
                    ["\($0.number)", $0.time, $0.user ?? "-", $0.changes, $0.comment ?? ""]
                }
        )
    }
}

struct FlagWatch: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "watch",
        abstract: "Print a flag set's version, and then each new one as applications receive it."
    )

    @OptionGroup var set: FlagSetOption
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection") var http: HTTPOptions

    func run() async throws {
        let (name, format) = (set.name, output.format)
        try await http.withServices { client in
            try await client.flags.withSubscription(to: name) { subscription in
                for await update in subscription.updates {
                    let version = update?.version
                    if format == .yaml { print("---") }
                    (version?.output ?? ["name": .text(name), "version": .null]).show(as: format) {
                        Output.message(
                            version.map { "version \($0.number): \($0.changes)" }
                                ?? "there is no flag set \(name)"
                        )
                    }
                    try Output.check()
                }
            }
        }
    }
}

extension CommandFailure {
    init(missingFlag key: String, in set: String) {
        self.init(
            failure: "there is no flag \(key.quoted)",
            cause: "flag set \(set) does not define it",
            fix: "list its flags: martlet flag list --set \(set)"
        )
    }
}
