import Foundation

/// `Package.swift`'s table of modules, read as text.
struct ModuleTable {
    struct Module {
        let name: String

        /// The layer's folder in Sources.
        let layer: String
        let uses: Set<String>
        let products: Set<String>
        let hasTests: Bool
        let isSystemLibrary: Bool

        var folder: String { "Sources/\(layer)/\(name)" }
    }

    private(set) var modules: [String: Module] = [:]

    init(manifest: String) {
        let table = manifest.components(separatedBy: "\n]\n")[0]
        for row in table.components(separatedBy: " Module(").dropFirst() {
            let parts = row.components(separatedBy: "tests:")
            let path = row.components(separatedBy: "\"")[1].components(separatedBy: "/")
            modules[path[1]] = Module(
                name: path[1],
                layer: path[0],
                uses: Self.elements(of: "uses", in: parts[0]),
                products: Self.elements(of: "products", in: parts[0]),
                hasTests: parts.count > 1,
                isSystemLibrary: row.contains("SystemLibrary(")
            )
        }
    }

    /// The names in the array that follows an argument's label.
    private static func elements(of label: String, in call: String) -> Set<String> {
        let rest = call.components(separatedBy: "\(label): [").dropFirst().first ?? ""
        let names = rest.prefix { $0 != "]" }.split { !$0.isLetter && !$0.isNumber }
        return Set(names.map(String.init))
    }

    static let current = ModuleTable(manifest: SourceFile.read("Package.swift"))

    /// The module and every module that it uses, however indirectly.
    func closure(of name: String) -> [Module] {
        var found: [String: Module] = [:]
        var open = [name]
        while let name = open.popLast() {
            guard found[name] == nil, let module = modules[name] else { continue }
            found[name] = module
            open += module.uses
        }
        return Array(found.values)
    }
}
