import MartletCLISupport
import MartletHost
import MartletModel
import MartletResources

/// The input of `etcdctl txn`: comparisons, requests on success and requests on failure.
///
/// An empty line ends each section, so input that was cut short is never run.
struct TxnScript {
    struct Operation {
        var request: RequestOp.Request
        var printsOnlyValues = false
    }

    static let sections = [
        "compares", "success requests (get, put, del)", "failure requests (get, put, del)",
    ]

    /// This only bounds memory; the server has its own limit for a request.
    private static let bytesMax = 64 << 20

    private(set) var comparisons: [Compare] = []
    private(set) var success: [Operation] = []
    private(set) var failure: [Operation] = []

    /// The index in `sections` of the next line.
    private(set) var section = 0
    private var lineNumber = 0
    private var bytes = 0

    var isComplete: Bool { section == Self.sections.count }

    var request: TxnRequest {
        TxnRequest(
            compare: comparisons,
            success: success.map { RequestOp(request: $0.request) },
            failure: failure.map { RequestOp(request: $0.request) }
        )
    }

    /// Adds a line without its terminator.
    mutating func add(_ line: ArraySlice<UInt8>) throws(CLIError) {
        lineNumber += 1
        bytes += line.count + 1
        do throws(TxnSyntaxError) {
            guard bytes <= Self.bytesMax else {
                throw TxnSyntaxError("the input has more than \(Self.bytesMax) bytes")
            }
            guard !line.allSatisfy(TxnWords.isSpace) else {
                section = min(section + 1, Self.sections.count)
                return
            }
            switch section {
            case 0: comparisons.append(try Self.comparison(line))
            case 1: success.append(try Self.operation(line))
            case 2: failure.append(try Self.operation(line))
            default: throw TxnSyntaxError("it follows the third empty line, which ends the input")
            }
        } catch {
            throw CLIError(
                failure: "invalid line \(lineNumber) of the transaction",
                cause: error.reason,
                fix: "nothing was changed; see 'martlet kv txn --help'"
            )
        }
    }

    private static func comparison(_ line: ArraySlice<UInt8>) throws(TxnSyntaxError) -> Compare {
        var words = TxnWords(line)
        let target = words.punctuation()
        guard target.hasSuffix("(") else {
            throw TxnSyntaxError(
                "expected a comparison such as mod(\"key\") > \"0\", or an empty line before the requests"
            )
        }
        let key = ByteSlice(try words.quoted())
        let results: [String: Compare.CompareResult] = [
            ")=": .equal, ")!=": .notEqual, ")<": .less, ")>": .greater,
        ]
        guard let result = results[words.punctuation()] else {
            throw TxnSyntaxError(
                "expected ) after the key, then =, !=, < or >, and a value in quotes"
            )
        }
        let value = try words.quoted()
        guard try words.all().isEmpty else { throw TxnSyntaxError("a line has one comparison") }
        let text = TerminalText.escape(bytes: value)
        let operand: (Compare.CompareTarget, Compare.TargetUnion) =
            switch target.dropLast() {
            case "ver", "version": (.version, .version(try number(text)))
            case "c", "create": (.create, .createRevision(try number(text)))
            case "m", "mod": (.mod, .modRevision(try number(text)))
            case "val", "value": (.value, .value(ByteSlice(value)))
            case "lease": (.lease, .lease(try number(text, radix: 16)))
            default: throw TxnSyntaxError("expected value, version, create, mod or lease before (")
            }
        return Compare(result: result, target: operand.0, key: key, targetUnion: operand.1)
    }

    fileprivate static func number(_ text: String, radix: Int = 10) throws(TxnSyntaxError) -> Int64
    {
        if let number = Int64(text, radix: radix) { return number }
        throw TxnSyntaxError("'\(text)' is not a \(radix == 16 ? "hexadecimal" : "whole") number")
    }

    private static func operation(_ line: ArraySlice<UInt8>) throws(TxnSyntaxError) -> Operation {
        var scanner = TxnWords(line)
        let words = try scanner.all()
        switch String(decoding: words[0], as: UTF8.self) {
        case "get": return try get(words.dropFirst())
        case "put": return try put(words.dropFirst())
        case "del": return try delete(words.dropFirst())
        default: throw TxnSyntaxError("expected get, put or del")
        }
    }

    private static func get(_ words: ArraySlice<[UInt8]>) throws(TxnSyntaxError) -> Operation {
        let line = try Arguments(
            words,
            flags: ["prefix", "from-key", "keys-only", "count-only", "print-value-only"],
            options: [
                "limit", "rev", "order", "sort-by", "consistency", "min-mod-rev", "max-mod-rev",
                "min-create-rev", "max-create-rev",
            ]
        )
        var get = RangeRequest()
        (get.key, get.rangeEnd) = try line.range()
        (get.keysOnly, get.countOnly) = (line.has("keys-only"), line.has("count-only"))
        get.limit = try line.number("limit")
        get.revision = try line.number("rev")
        get.minModRevision = try line.number("min-mod-rev")
        get.maxModRevision = try line.number("max-mod-rev")
        get.minCreateRevision = try line.number("min-create-rev")
        get.maxCreateRevision = try line.number("max-create-rev")
        get.serializable = try line.choice("consistency", ["l": false, "s": true]) ?? false
        let orders: [String: RangeRequest.SortOrder] = ["ascend": .ascend, "descend": .descend]
        get.sortOrder = try line.choice("order", orders) ?? RangeRequest.SortOrder.none
        let targets: [String: RangeRequest.SortTarget] = [
            "key": .key, "version": .version, "create": .create, "modify": .mod, "value": .value,
        ]
        get.sortTarget = try line.choice("sort-by", targets) ?? .key
        return Operation(
            request: .requestRange(get),
            printsOnlyValues: line.has("print-value-only")
        )
    }

    private static func put(_ words: ArraySlice<[UInt8]>) throws(TxnSyntaxError) -> Operation {
        let line = try Arguments(
            words,
            flags: ["prev-kv", "ignore-value", "ignore-lease"],
            options: ["lease"]
        )
        guard line.values.count == (line.has("ignore-value") ? 1 : 2) else {
            throw TxnSyntaxError(
                "put takes a key, and a value unless it has --ignore-value; quote text with spaces"
            )
        }
        let put = PutRequest(
            key: line.values[0],
            value: line.values.dropFirst().first ?? .empty,
            lease: try line.number("lease", radix: 16),
            prevKv: line.has("prev-kv"),
            ignoreValue: line.has("ignore-value"),
            ignoreLease: line.has("ignore-lease")
        )
        return Operation(request: .requestPut(put))
    }

    private static func delete(_ words: ArraySlice<[UInt8]>) throws(TxnSyntaxError) -> Operation {
        let line = try Arguments(
            words,
            flags: ["prefix", "from-key", "prev-kv", "range"],
            options: []
        )
        let (key, end) = try line.range()
        let delete = DeleteRangeRequest(key: key, rangeEnd: end, prevKv: line.has("prev-kv"))
        return Operation(request: .requestDeleteRange(delete))
    }
}

/// The words of a request after its name, in the syntax of Go's flags.
private struct Arguments {
    private(set) var values: [ByteSlice] = []
    private var given: [String: String] = [:]

    init(_ words: ArraySlice<[UInt8]>, flags: [String], options: [String]) throws(TxnSyntaxError) {
        var rest = words
        while let word = rest.popFirst() {
            guard word.count > 1, word[0] == UInt8(ascii: "-") else {
                values.append(ByteSlice(word))
                continue
            }
            let text = TerminalText.escape(bytes: word)
            if text == "--" { break }
            let parts = text.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            let name = String(parts[0].trimmingPrefix("--"))
            let inline = parts.dropFirst().first.map(String.init)
            if flags.contains(name) {
                given[name] = inline ?? "true"
                let booleans = [
                    "true": true, "t": true, "1": true, "false": false, "f": false, "0": false,
                ]
                if try choice(name, booleans) == false { given[name] = nil }
            } else if options.contains(name) {
                given[name] = inline ?? rest.popFirst().map { TerminalText.escape(bytes: $0) } ?? ""
            } else {
                throw TxnSyntaxError(
                    "unknown option '\(parts[0])'; put -- before a key or value that starts with a dash"
                )
            }
        }
        values += rest.map { ByteSlice($0) }
    }

    func has(_ flag: String) -> Bool { given[flag] != nil }

    func number(_ option: String, radix: Int = 10) throws(TxnSyntaxError) -> Int64 {
        try TxnScript.number(given[option] ?? "0", radix: radix)
    }

    func choice<Value>(
        _ option: String,
        _ choices: [String: Value]
    ) throws(TxnSyntaxError) -> Value? {
        guard let text = given[option] else { return nil }
        if let value = choices[text.lowercased()] { return value }
        throw TxnSyntaxError(
            "--\(option) takes one of \(choices.keys.sorted().joined(separator: ", "))"
        )
    }

    func range() throws(TxnSyntaxError) -> (key: ByteSlice, end: ByteSlice) {
        let ends = values.count - 1 + ["prefix", "from-key"].count(where: has)
        guard let key = values.first, ends <= 1 else {
            throw TxnSyntaxError(
                "expected a key, and at most one of an end, --prefix and --from-key"
            )
        }
        if values.count == 2 { return (key, values[1]) }
        let scope = KeyScope(key, isPrefix: ends == 1)
        return (scope.start, has("from-key") ? ByteSlice([0]) : scope.end)
    }
}
