import MartletFormats
package import MartletHost

/// The content of the contexts file.
package struct ContextList: Equatable {
    /// The context that applies unless `--context` or `MARTLET_CONTEXT` names another.
    package var current: String?
    package var contexts: [Context] = []

    package func context(named name: String) throws(CLIError) -> Context {
        if let context = contexts.first(where: { $0.name == name }) { return context }
        let names = contexts.map(\.name)
        throw CLIError(
            failure: "there is no context '\(name)'",
            cause: names.isEmpty
                ? "no contexts are saved" : "the contexts are \(names.joined(separator: ", "))",
            fix: Suggestion.nearest(to: name, among: names).map { "martlet context use \($0)" }
                ?? "martlet context create \(name) --endpoints HOST:PORT"
        )
    }

    /// The files that any context names.
    var files: Set<String> {
        let fields = Context.Field.allCases.filter(\.isPath)
        return Set(contexts.flatMap { context in fields.compactMap { context[$0] } })
    }

    package var yaml: String {
        let entries = contexts.map { OutputValue.Field(name: $0.name, value: .fields($0.fields)) }
        let document: OutputValue = [
            "current-context": .optional(current), "contexts": .fields(entries),
        ]
        return document.yaml + "\n"
    }
}

extension ContextList {
    /// Parses the file.
    ///
    /// `path` is used in error messages.
    package init(yaml: String, path: String) throws(CLIError) {
        self.init()
        let parser = Parser(path: path)
        let root: YAMLNode
        do throws(YAMLError) {
            root = try YAMLNode.parse(yaml)
        } catch {
            throw parser.invalid(error.line, "invalid YAML: \(error.reason)")
        }
        for entry in try parser.entries(root) {
            switch entry.key {
            case "current-context":
                let name = try parser.text(entry.value)
                current = name.isEmpty ? nil : name
            case "contexts": contexts = try parser.entries(entry.value).map(parser.context)
            default: throw parser.unknown(entry, among: ["current-context", "contexts"])
            }
        }
    }

    private struct Parser {
        let path: String

        func context(_ named: YAMLNode.Entry) throws(CLIError) -> Context {
            var context = Context(name: named.key)
            for entry in try entries(named.value) {
                guard let field = Context.Field(rawValue: entry.key) else {
                    throw unknown(entry, among: Context.Field.allCases.map(\.rawValue))
                }
                if field.isList, case .sequence(let items) = entry.value.content {
                    context[field] = try items.map(text).joined(separator: ",")
                } else {
                    context[field] = try text(entry.value)
                }
                if context[field] == nil, field.isPath || field == .user {
                    throw invalid(entry.line, "'\(entry.key)' is empty; give a value, or remove it")
                }
            }
            return context
        }

        func entries(_ node: YAMLNode) throws(CLIError) -> [YAMLNode.Entry] {
            switch node.content {
            case .null: []
            case .mapping(let entries): entries
            case .scalar, .sequence: throw invalid(node.line, "expected 'key: value' entries")
            }
        }

        func text(_ node: YAMLNode) throws(CLIError) -> String {
            switch node.content {
            case .null: ""
            case .scalar(let text): text
            case .mapping, .sequence: throw invalid(node.line, "expected a single value")
            }
        }

        func unknown(_ entry: YAMLNode.Entry, among keys: [String]) -> CLIError {
            let hint =
                Suggestion.nearest(to: entry.key, among: keys).map { "did you mean '\($0)'?" }
                ?? "expected one of \(keys.joined(separator: ", "))"
            return invalid(entry.line, "unknown key '\(entry.key)'; \(hint)")
        }

        func invalid(_ line: Int, _ cause: String) -> CLIError {
            CLIError(
                failure: "invalid contexts file \(path):\(line)",
                cause: cause,
                fix:
                    "correct that line, or delete the file and run: martlet context create NAME --endpoints HOST:PORT"
            )
        }
    }
}
