import ArgumentParser
import MartletNodeSettings
import Testing

@testable import Martlet
@testable import MartletCLISupport
@testable import MartletServerCommands
@testable import MartletServiceCommands
@testable import MartletStorageCommands

struct CommandLineTests {
    /// The parser derives each missing name by reflection, at every start of the program.
    @Test func everyCommandStatesItsName() {
        var commands: [any ParsableCommand.Type] = [Martlet.self]
        while let command = commands.popLast() {
            let name = command.configuration.commandName
            #expect(name != nil, "\(String(reflecting: command))")
            commands += command.configuration.subcommands
        }
    }

    @Test func permissionsAreListedForCommandsThatExist() throws {
        for name in CommandPermissions.table.keys {
            let words = name.split(separator: " ").map(String.init)
            let command = try CommandPath.check(words, under: Martlet.self).command
            #expect(command.configuration.commandName == words.last)
        }
    }

    @Test(arguments: [
        ("produce -k key orders first", "--operation write --topic orders"),
        ("consume --group=billing orders", "--operation read --topic orders --group billing"),
        ("kv put --user acme/bob key value", "--operation write --keyspace jobs:key --prefix"),
        ("kv deleted", "--operation read --keyspace jobs"),
        ("kv get a$b", #"--operation read --keyspace jobs:a\$b --prefix"#),
        ("kv get a\u{7}c", nil),
        ("acl list", "--operation alter --cluster"),
        ("schema config a --reset", "--operation alter-configs --subject a"),
        ("flag get -s shop", "--operation read --flag-set shop"),
        ("queue consume workers a b", "--operation read --group workers --topic a --topic b"),
        ("produce __audit first", nil), ("topic list", nil),
    ])
    func aDenialNamesItsGrant(line: String, rule: String?) {
        let explained: CLIError? = CommandPermissions.explain(
            Denial(login: "acme/bob", keyspace: "jobs"),
            CLIError(failure: "denied", cause: "", fix: ""),
            in: line.split(separator: " ").map(String.init)
        )
        let start =
            "unless 'martlet acl list --tenant acme' shows a deny rule, an admin can grant it: "
            + "martlet acl add --tenant acme --allow bob "
        #expect(explained?.fix == rule.map { start + $0 })
    }

    @Test(arguments: [
        ("tenant update acme --admin bob", "log in as an admin of the tenant 'default'"),
        ("quota set partitions=3", "log in as an admin of the tenant 'default'"),
        ("quota set --for-user eve watches=3", "unless 'martlet acl list --tenant acme' shows"),
        ("apply -f cluster.yaml", "log in as one of the tenant's admins"),
    ])
    func aGrantIsSuggestedOnlyIfItHelps(line: String, start: String) {
        let explained: CLIError? = CommandPermissions.explain(
            Denial(login: "acme/bob"),
            CLIError(failure: "denied", cause: "", fix: ""),
            in: line.split(separator: " ").map(String.init)
        )
        #expect(explained?.fix.hasPrefix(start) == true)
    }

    @Test func suggestionsForAnAdminHaveNoLogin() {
        let words = ["kv", "get", "k", "--endpoints", "h:1", "--user", "bob", "--context", "own"]
        let completer = HintCompleter(words: words, carriesLogin: false)
        #expect(completer.completing("martlet acl list") == "martlet acl list --endpoints h:1")
    }

    @Test func everyCommandIsInAGroup() {
        #expect(Martlet.configuration.ungroupedSubcommands.isEmpty)
    }

    @Test(arguments: ["$(id)", "`id`", "a b", "a\nb", "*", "~", "{a,b}", "a:b", "-y", "é", ""])
    func aNameThatAShellWouldInterpretIsNotCompleted(_ name: String) {
        #expect(!NameCompletion.isPlain(name))
    }

    @Test func completionConnectsAsTheCommandWould() {
        let words = [
            "martlet", "consume", "--brokers=a:1", "-n", "1", "--user", "'b c'", "--", "--key=k",
        ]
        #expect(
            NameCompletion.topics.connectionOptions(in: words) == [
                "--endpoints", "a:1", "--user", "b c",
            ]
        )
    }

    @Test(arguments: [
        (["strt"], "martlet start"), (["Start", "--dev"], "martlet start"),
        (["kv", "gte", "a"], "martlet kv get"), (["cluster", "stauts"], "martlet cluster status"),
        (["frobnicate"], "martlet --help"),
    ])
    func aMistypedCommandGetsASuggestion(_ words: [String], fix: String) {
        let error = #expect(throws: CLIError.self) {
            try CommandPath.check(words, under: Martlet.self)
        }
        #expect(error?.fix == fix)
    }

    @Test(arguments: [
        [], ["--help"], ["help", "start"], ["kv"], ["kv", "get", "strt"], ["kv", "--help"],
        ["start", "--dev"], ["version"],
    ])
    func otherCommandLinesAreLeftToTheParser(_ words: [String]) throws {
        try CommandPath.check(words, under: Martlet.self)
    }

    @Test(arguments: [
        ("t --timeout 1 --timeout=2", ["--timeout"]), ("t -o json --output yaml", ["--output"]),
        ("t -fn 1 -n 2 -g a -g b", ["--group", "-n"]), ("t -p 1 -p 2", []),
        ("t --endpoints a:1 --endpoints b:1", []), ("t --from -n -n 1", []),
        ("t -n 1 -- -n 2", []), ("t --follow --follow", []),
    ])
    func repeatedSingleValueOptionsAreReported(_ line: String, names: [String]) {
        let words = line.split(separator: " ").map(String.init)
        #expect(
            RepeatedOptions.warnings(in: words, of: Consume.self)
                == names.map { "\($0) was given 2 times; using the last value" }
        )
    }

    @Test(
        arguments: [
            ("77", LeaseArgument.exact(77)), ("-5", .exact(-5)), ("0x4d", .exact(77)),
            ("000000000000004d", .exact(77)), ("694D77AA9E38260F", .exact(0x694d_77aa_9e38_260f)),
            ("7587848943239472143", .exact(7_587_848_943_239_472_143)),
            ("0000000000000077", .ambiguous(decimal: 77, hexadecimal: 0x77)),
            ("0000000000000007", .exact(7)), ("", nil), ("0x", nil), ("lease", nil),
            ("99999999999999999999", nil),
        ] as [(String, LeaseArgument?)]
    )
    func leaseIDs(_ text: String, parsed: LeaseArgument?) {
        #expect(LeaseArgument(argument: text) == parsed)
    }
}
