import ArgumentParser
import MartletCLISupport
import MartletClient
import MartletHost
import MartletServiceModel

struct FlagEvaluate: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "evaluate",
        abstract: "Show the value of one flag, or of all, for a user.",
        discussion: """
            Exits with 1 if the flag does not exist or a rule fails.

            Example:
              martlet flag evaluate new-cart --targeting-key u42 -a plan=pro -a seats:=12
            """
    )

    @Argument(help: "The flag's key; by default all flags.") var flag: String?
    @OptionGroup var set: FlagSetOption

    @Option(
        name: [.customShort("k"), .long],
        help: ArgumentHelp("Identifies the user in rollouts.", valueName: "text")
    )
    var targetingKey: String?

    @Option(
        name: [.customShort("a"), .customLong("attribute")],
        help: ArgumentHelp(
            "NAME=TEXT, or NAME:=JSON for other types. Repeatable.",
            valueName: "name=value"
        )
    )
    var attributes: [String] = []

    @Option(
        name: [.customShort("f"), .customLong("file")],
        help: ArgumentHelp("Evaluate this file instead, without a cluster.", valueName: "file"),
        completion: .file()
    )
    var path: String?

    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection") var http: HTTPOptions

    func run() async throws {
        let context = try context()
        let definition: FlagDefinition
        if let path {
            definition = try FlagFile.read(path)
        } else {
            definition = try await http.withServices { try await $0.flags.get(set.name) }.definition
        }
        let now = UTCTime.now / 1_000
        let results =
            flag.map { [definition.evaluate($0, context: context, timestamp: now)] }
            ?? definition.evaluateAll(context: context, timestamp: now)
        if let flag, path == nil, results[0].reason == .notFound {
            throw CommandFailure(missingFlag: flag, in: set.name)
        }
        let rows: [[String]] = results.map { result in
            let reason = result.reason.rawValue + (result.errorMessage.map { ": " + $0 } ?? "")
            return [result.key, result.value?.description ?? "-", result.variant ?? "-", reason]
        }
        output.show(
            flag == nil ? .list(results.map(\.output)) : results[0].output,
            table: [["FLAG", "VALUE", "VARIANT", "REASON"]] + rows
        )
        if results.contains(where: { $0.errorMessage != nil }) { throw ExitCode.failure }
    }

    /// Types are explicit, because a guess would turn version 1.10 into the number 1.1.
    private func context() throws(CLIError) -> FlagContext {
        var fields: [String: FlagValue] = [:]
        for attribute in attributes {
            func invalid(_ cause: String) -> CLIError {
                CLIError(
                    failure: "invalid attribute \(attribute.quoted)",
                    cause: cause,
                    fix: "write -a plan=pro, or -a seats:=12"
                )
            }
            guard let sign = attribute.firstIndex(of: "=") else { throw invalid("it has no '='") }
            let (name, text) = (attribute[..<sign], String(attribute[sign...].dropFirst()))
            let isJSON = name.hasSuffix(":")
            guard let value = isJSON ? try? FlagValue(parsing: Array(text.utf8)) : .string(text)
            else {
                throw invalid("the value after ':=' is not JSON")
            }
            let parts = name.dropLast(isJSON ? 1 : 0).split(
                separator: ".",
                omittingEmptySubsequences: false
            )
            guard parts.count < FlagLimits.depthMax, !parts.contains("") else {
                throw invalid("expected a name such as plan or device.os")
            }
            Self.insert(value, at: parts[...], into: &fields)
        }
        return FlagContext(
            targetingKey: targetingKey ?? fields["targetingKey"]?.string,
            attributes: fields
        )
    }

    /// Rules read `device.os` as the field `os` of the object `device`.
    private static func insert(
        _ value: FlagValue,
        at path: ArraySlice<Substring>,
        into fields: inout [String: FlagValue]
    ) {
        let name = String(path[path.startIndex])
        guard path.count > 1 else {
            fields[name] = value
            return
        }
        var inner = fields[name]?.object ?? [:]
        insert(value, at: path.dropFirst(), into: &inner)
        fields[name] = .object(inner)
    }
}
